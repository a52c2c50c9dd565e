/** What a launcher starts: the bundle, unless the compiler ran after it was made. */

import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Script } from "node:vm";
import { afterEach, beforeEach, expect, test } from "vitest";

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

test.each([
  ["etcd", "SIGTERM"],
  ["etcd", "SIGINT"],
  ["proxies", "SIGTERM"],
])("as PID 1, %s ends for a %s that comes before it listens", (bundle, signal) => {
  // A real PID 1 needs privileges, and would run on. This process would be killed by the signal.
  const asFirst = join(directory, "as-first.cjs");
  writeFileSync(asFirst, `globalThis.realPid = process.pid; Object.defineProperty(process, "pid", { value: 1 });`);
  const statusWith = (rest: string) => {
    const body = `process.kill(realPid, "${signal}"); setTimeout(() => process.exit(9), 60_000); ${rest}`;
    file(`server/bundle/${bundle}.cjs`, `(function () {${body}\n})`, 1000);
    const words = ["--require", asFirst, join(directory, "bin/etcd"), ...(bundle === "proxies" ? ["gateway"] : [])];
    return spawnSync(process.execPath, words).status;
  };
  expect(statusWith("")).toBe(0);
  // A program that listens by the time of the delivery stops in its own way.
  expect(statusWith(`process.on("${signal}", () => process.exit(7));`)).toBe(7);
});

test("the launcher changes neither the priority nor a V8 flag", () => {
  const report = `require("node:os").getPriority() + " " + require("node:v8").cachedDataVersionTag()`;
  file("server/bundle/etcd.cjs", `(function (exports, require) {process.stdout.write(${report})\n})`, 1000);
  const plain = spawnSync(process.execPath, ["-p", report], { encoding: "utf8" }).stdout.trim();
  expect(launch("etcd")).toBe(plain);
});

test.each([
  ["etcd", programs.etcd.bundle],
  ["etcdctl", programs.etcdctl.bundle],
  ["etcdutl", programs.etcdutl.bundle],
])("the build leaves a code cache that a start of %s accepts", (_, bundle) => {
  const script = `
    const { run } = require("./bin/start.js");
    process.argv.splice(1, 0, "program", "--help");
    process.stderr.write("rejected: " + run(require("node:path").resolve("packages/${bundle}")).cachedDataRejected);`;
  const { stderr } = spawnSync(process.execPath, ["-e", script], {
    cwd: new URL("../..", import.meta.url),
    encoding: "utf8",
  });
  expect(stderr).toContain("rejected: false");
});
