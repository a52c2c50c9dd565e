/**
 * Types the commands of the tutorials into a shell, and compares what they print with the page. The shell has a network
 * and process ids of its own, so the pages' ports are free, and no member outlives it. Needs Linux, `unshare` and `ip`.
 */

import { spawn } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { repository } from "../../harness/repository.js";

const patience = { timeout: 60_000 };

function blocksOf(page: string): { language: string; text: string }[] {
  const blocks = readFileSync(join(repository, page), "utf8").matchAll(/^```(\w+)\n(.*?)^```$/gms);
  return Array.from(blocks, ([, language, text]) => ({ language: language!, text: text! }));
}

/** Returns a function that runs a command in the shell, and resolves with its output. */
function openShell(): (command: string) => Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), "etcd-tutorial-"));
  const env = { ...process.env, PATH: `${repository}/bin:${process.env["PATH"]}` };
  const shell = spawn("unshare", ["--map-root-user", "--net", "--pid", "--kill-child", "bash"], { cwd, env });
  const closed = new Promise((resolve) => shell.on("close", resolve));
  onTestFinished(async () => {
    shell.kill("SIGKILL");
    await closed;
    rmSync(cwd, { recursive: true, force: true });
  });
  let printed = "";
  shell.stdout.on("data", (piece) => {
    printed += piece;
  });
  shell.stdin.write("exec 2>&1; ip link set lo up\n");
  return async (command) => {
    printed = "";
    shell.stdin.write(`${command}\nprintf '\\0'\n`);
    await expect.poll(() => printed, patience).toContain("\0");
    // Bash reports a killed job whenever it notices.
    return printed.replace("\0", "").replace(/^bash: line \d+: +\d+ Killed .*\n/m, "");
  };
}

/** `…` stands for any text. Which member leads is chance. */
function patternOf(output: string): RegExp {
  const escaped = output.replace(/[.*+?^${}()|[\]\\]/g, "\\$&");
  return new RegExp(`^${escaped.replaceAll("…", ".*").replace(/m\d is the leader/, "m(\\d) is the leader")}$`, "s");
}

test("the commands of Getting started print what the page shows", async () => {
  const type = openShell();
  let leader: string | undefined;
  for (const { language, text } of blocksOf("docs/getting-started.md")) {
    if (language === "sh") {
      expect(await type(text)).toBe("");
      continue;
    }
    for (const step of text.split(/^\$ /m).slice(1)) {
      const own = leader === undefined ? step : step.replace(/(?<=\bm|start |:)3/g, leader);
      const [, command = "", output = "", interrupt] = /^(.*?)\n(.*?)(\^C\n)?$/s.exec(own)!;
      const pattern = patternOf(output);
      if (interrupt !== undefined) {
        await type(`(${command} >watch.log 2>&1 & echo $! >watch.pid)`);
        await expect.poll(() => type("cat watch.log"), patience).toMatch(pattern);
        await type("kill $(cat watch.pid)");
      } else if (/^etcdctl (endpoint health|doctor)/.test(command)) {
        // The page says to repeat these while members start.
        const check = async (): Promise<boolean> => {
          const printed = await type(command);
          expect(printed).toMatch(pattern);
          leader ??= pattern.exec(printed)?.[1];
          return true;
        };
        await expect.poll(check, patience).toBe(true);
      } else {
        expect(await type(command), command).toMatch(pattern);
      }
    }
  }
  expect(leader).toBeDefined();
});

test("every command of Try a secured cluster succeeds", async () => {
  const script = blocksOf("docs/guides/secured-cluster.md")
    .map(({ text }) => text)
    // A slow disk makes doctor warn.
    .map((text) => text.replace(/^etcdctl doctor$/m, "$& || test $? = 1"));
  const type = openShell();
  await type("trap 'echo \"failed: $BASH_COMMAND\"' ERR");
  let printed = "";
  for (const block of script) printed += await type(`{\n${block}} </dev/null`);
  expect(printed).not.toMatch(/^failed: /m);
  expect(printed).toContain("https://127.0.0.1:32379 is healthy");
  expect(printed).toContain("shop/open\ntrue\n");
});
