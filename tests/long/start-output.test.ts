/** What the member's program says at its start depends on its terminal and on the host's addresses. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { Program, removeAll } from "../../harness/operate/program.js";
import { repository } from "../../harness/repository.js";

afterEach(removeAll);

/** Starts a member after a script that replaces functions of Node. */
function startAfter(script: string, { flags, directory }) {
  const preload = join(directory, "preload.cjs");
  writeFileSync(preload, `${script}; require("node:module").syncBuiltinESMExports();`);
  const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(process.execPath, ["--require", preload, join(repository, "bin/etcd"), ...words], {
    env: { ...process.env, TERM: "xterm" },
  });
  onTestFinished(() => void child.kill("SIGKILL"));
  const output = { stdout: "", stderr: "" };
  for (const name of ["stdout", "stderr"]) {
    child[name].on("data", (text) => {
      output[name] += text;
    });
  }
  return { child, output };
}

test("a member on a terminal shows how to reach it", async () => {
  const place = await Program.place("ours");
  const { child, output } = startAfter('require("node:tty").isatty = (fd) => fd === 1', place);
  await expect.poll(() => output.stdout).toContain("Ctrl-C");
  child.kill("SIGINT");
  await once(child, "close");
  expect(output.stdout).toContain(
    `clients at ${place.flags["listen-client-urls"]}, data in ${place.flags["data-dir"]}`,
  );
  expect(output.stdout).toContain(`etcdctl --endpoints=${place.flags["advertise-client-urls"]} put greeting hello`);
});

test("a member that is to listen everywhere advertises the host's address", async () => {
  const { directory } = await Program.place("ours");
  // The first line of the log has the URLs, so the member need not open a port to the network.
  const script = `require("node:net").Server.prototype.listen = () => { throw new Error("no ports"); };
    require("node:os").networkInterfaces = () => ({ eth0: [{ family: "IPv4", address: "127.0.0.7" }] })`;
  const flags = { "data-dir": join(directory, "data"), "listen-peer-urls": "http://0.0.0.0:2380" };
  const { child, output } = startAfter(script, { flags, directory });
  await once(child, "close");
  expect(String(JSON.parse(output.stderr.split("\n")[0])["initial-advertise-peer-urls"])).toBe("http://127.0.0.7:2380");
});
