/** What a launcher starts: the bundle, unless the compiler ran after it was made. */

import { spawnSync } from "node:child_process";
import { channel } from "node:diagnostics_channel";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { getPriority, setPriority, tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Script } from "node:vm";
import { afterEach, beforeEach, expect, test, vi } from "vitest";

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-ts-launcher-"));
  cpSync(new URL("../../bin", import.meta.url), join(directory, "bin"), { recursive: true });
  writeFileSync(join(directory, "package.json"), '{"type":"module"}');
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

function file(path: string, text: string, writtenAt: number): void {
  const target = join(directory, "packages", path);
  mkdirSync(dirname(target), { recursive: true });
  writeFileSync(target, text);
  utimesSync(target, writtenAt, writtenAt);
}

function program(path: string, writtenAt: number): void {
  const text = `process.stdout.write(${JSON.stringify(path)} + " " + process.argv.slice(2));`;
  // A bundle is a function of what `require` gives to a module.
  file(path, path.endsWith(".cjs") ? `(function () {${text}\n})` : text, writtenAt);
}

function launch(name: string): string {
  const { stdout, stderr, status } = spawnSync(process.execPath, [join(directory, "bin", name), "word"], {
    encoding: "utf8",
  });
  return status === 0 ? stdout : `${status}: ${stderr}`;
}

const programs = {
  etcd: { bundle: "server/bundle/etcd.cjs", modules: "server/dist/main.js" },
  etcdctl: { bundle: "ctl/bundle/etcdctl.cjs", modules: "ctl/dist/main.js" },
  etcdutl: { bundle: "server/bundle/etcdutl.cjs", modules: "utl/dist/main.js" },
} as const;

test.each(Object.entries(programs))("%s starts its bundle while that is newest", (name, { bundle, modules }) => {
  expect(launch(name)).toBe(`1: ${name}: not built yet, run \`npm run build\` first\n`);
  program(modules, 1000);
  expect(launch(name)).toBe(`${modules} word`);
  program(bundle, 1001);
  // As published: without the compiler's notes.
  expect(launch(name)).toBe(`${bundle} word`);
  file("api/tsconfig.tsbuildinfo", "{}", 1001);
  expect(launch(name)).toBe(`${bundle} word`);
  file("store/tsconfig.tsbuildinfo", "{}", 1002);
  expect(launch(name)).toBe(`${modules} word`);
});

test("a bundle starts with the code that was kept of it, and without when that is of no use", () => {
  const bundle = join(directory, "packages/ctl/bundle/etcdctl.cjs");
  const tell = `process.stdout.write(String(process.argv.length))`;
  file("ctl/bundle/etcdctl.cjs", `(function () { function called() { ${tell}; } called();\n})`, 1000);
  const launcher: { run(path: string): Script; codeCachePath(path: string): string } = createRequire(import.meta.url)(
    join(directory, "bin/start.js"),
  );
  const path = launcher.codeCachePath(bundle);
  expect(launch("etcdctl")).toBe("3");
  const kept = new Script(readFileSync(bundle, "latin1"), { filename: bundle }).createCachedData();
  for (const content of [kept, kept.subarray(0, 100), Buffer.alloc(0), Buffer.from("of another version")]) {
    writeFileSync(path, content);
    expect(launch("etcdctl")).toBe("3");
  }
  writeFileSync(path, kept);
  const { argv } = process;
  process.argv = argv.slice(0, 3);
  try {
    expect(launcher.run(bundle).cachedDataRejected).toBe(false);
  } finally {
    process.argv = argv;
  }
});

test("a member goes before others where it may, unless it was started with a priority of its own", () => {
  const tell = 'process.stdout.write(String(require("node:os").getPriority()))';
  file("server/bundle/etcd.cjs", `(function (exports, require) {${tell}\n})`, 1000);
  const own = getPriority();
  expect(launch("etcd")).toBe(String(own === 0 && mayRaise() ? -10 : own));
  const nice = spawnSync("nice", ["-n", "3", process.execPath, join(directory, "bin/etcd")], { encoding: "utf8" });
  expect(nice.stdout).toBe(String(own + 3 === 0 && mayRaise() ? -10 : own + 3));
});

test("a member asks for short turns by whatever the system has for it", async () => {
  const priority: { askForShortTurns(): void } = createRequire(import.meta.url)(join(directory, "bin/priority.js"));
  const asked = join(directory, "asked");
  const tool = (name: string, text: string): void =>
    writeFileSync(join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  const note = (parameters: string): string => `echo "${parameters}" > ${asked}.new; /bin/mv ${asked}.new ${asked}`;
  const ask = async (): Promise<string> => {
    priority.askForShortTurns();
    const read = (): string => readFileSync(asked, "utf8");
    const text = await vi.waitFor(read, { timeout: 60_000, interval: 10 });
    rmSync(asked);
    return text;
  };
  vi.stubEnv("PATH", directory);
  try {
    tool("chrt", note("$@"));
    expect(await ask()).toBe(`--all-tasks --other --sched-runtime 500000 --pid 0 ${process.pid}\n`);
    // As versions do that know such turns for deadlines only.
    tool("chrt", "exit 1");
    tool("perl", note("$4 $5"));
    expect(await ask()).toBe(`${process.pid} 500000\n`);
  } finally {
    vi.unstubAllEnvs();
  }
});

test("V8 knows all flags that a member sets, and optimises once there is work, also what was hot before", () => {
  const work = `
    for (const stage of ["joining", "ready"]) require("node:diagnostics_channel").channel("etcd-ts." + stage).publish({ appliedIndex: 0 });
    const next = (n) => n + 1;
    const work = () => {
      for (let i = 0; i < 1e5; ) i = next(i);
      if (isOptimised()) process.stdout.write("optimised");
      else setImmediate(work);
    };
    const isOptimised = () => /JSFunction work .*TURBOFAN/.test(require("node:fs").readFileSync(process.env.TRACE, "utf8"));
    work();`;
  file("server/bundle/etcd.cjs", `(function (exports, require) { setImmediate(() => {${work}})\n})`, 1000);
  const trace = join(directory, "trace");
  writeFileSync(trace, "");
  const flags = ["--trace-opt", "--redirect-code-traces", `--redirect-code-traces-to=${trace}`];
  const { stdout, stderr } = spawnSync(process.execPath, [...flags, join(directory, "bin/etcd")], {
    encoding: "utf8",
    env: { ...process.env, TRACE: trace },
    timeout: 30_000,
  });
  expect(stderr).toBe("");
  expect(stdout).toMatch(/optimised$/);
});

test("a member collects its garbage before it joins others", () => {
  const work = `
    const garbage = new WeakRef({});
    setImmediate(() => {
      require("node:diagnostics_channel").channel("etcd-ts.joining").publish();
      process.stdout.write(String(garbage.deref()));
    });`;
  file("server/bundle/etcd.cjs", `(function (exports, require) {${work}\n})`, 1000);
  const isTuned = [20, 22, 24].includes(Number.parseInt(process.versions.node, 10));
  expect(launch("etcd")).toBe(isTuned ? "undefined" : "[object Object]");
});

test("a member counts as busy after lasting work, and never by idling", () => {
  vi.useFakeTimers();
  try {
    const busy = vi.fn();
    let usedMs = 100;
    const use = (share: number, seconds: number): void => {
      for (let i = 0; i < 10 * seconds; i++) {
        usedMs += 100 * share;
        vi.advanceTimersByTime(100);
      }
    };
    engine().onceBusy(busy, () => usedMs);
    // The rest of the start, and later a garbage collection.
    for (let i = 0; i < 3; i++) {
      use(0.15, 1);
      use(0.015, 600);
    }
    expect(busy).not.toHaveBeenCalled();
    use(0.06, 20);
    expect([busy.mock.calls.length, vi.getTimerCount()]).toEqual([1, 0]);
  } finally {
    vi.useRealTimers();
  }
});

test("or by a rush of writes, which neither calm ones are, nor those of its earlier lives", () => {
  vi.useFakeTimers();
  try {
    const busy = vi.fn();
    const member = { appliedIndex: 1_000_000 };
    engine().onceBusy(busy, () => 100);
    channel("etcd-ts.ready").publish(member);
    for (const entries of [...Array.from({ length: 60 }, () => 50), 300, 300]) {
      expect(busy).not.toHaveBeenCalled();
      member.appliedIndex += entries;
      vi.advanceTimersToNextTimer();
    }
    expect(busy).toHaveBeenCalledOnce();
  } finally {
    vi.useRealTimers();
  }
});

function engine(): { onceBusy(busy: () => void, usedMs: () => number): void } {
  return createRequire(import.meta.url)(join(directory, "bin/engine.js"));
}

function mayRaise(): boolean {
  const own = getPriority();
  try {
    setPriority(own - 1);
    setPriority(own);
    return true;
  } catch {
    return false;
  }
}
