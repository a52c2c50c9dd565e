/** What a launcher starts: the bundle, unless the compiler ran after it was made. */

import { spawnSync } from "node:child_process";
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Script } from "node:vm";
import { afterEach, beforeEach, describe, expect, test } from "vitest";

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

function launch(name: string, { word = "word", env = {} } = {}): string {
  const { stdout, stderr, status } = spawnSync(process.execPath, [join(directory, "bin", name), word], {
    env: { HOME: directory, ...env },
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

describe("the user's code cache of etcdctl", () => {
  const place = () => join(directory, ".cache/etcd-ts");
  const cached = () => (existsSync(place()) ? readdirSync(place()).map((name) => join(place(), name)) : []);
  const printing = (text: string) => `(function () { process.stdout.write("${text}"); })`;
  const install = (source: string) => file("ctl/bundle/etcdctl.cjs", source, 1000);

  /** V8 compares only the length of the source, so the output shows whether the cache was used. */
  function plant(): string {
    install(printing("source"));
    expect(launch("etcdctl")).toBe("source");
    const [path = ""] = cached();
    const script = `process.stdout.write(new vm.Script(${JSON.stringify(printing("cached"))}).createCachedData())`;
    writeFileSync(path, spawnSync(process.execPath, ["-e", script]).stdout);
    return path;
  }

  test("is used until the bundle changes, and old ones are removed", () => {
    const path = plant();
    expect(launch("etcdctl")).toBe("cached");
    expect(launch("etcdctl", { env: { NODE_DISABLE_COMPILE_CACHE: "1" } })).toBe("source");
    utimesSync(path, 1000, 1000);
    install(printing("second"));
    expect(launch("etcdctl")).toBe("second");
    expect(cached()).toHaveLength(1);
    expect(cached()).not.toContain(path);
  });

  test("is not used if others may have written it", () => {
    chmodSync(plant(), 0o606);
    expect(launch("etcdctl")).toBe("source");
    const path = plant();
    renameSync(path, join(directory, "elsewhere"));
    symlinkSync(join(directory, "elsewhere"), path);
    expect(launch("etcdctl")).toBe("source");
  });

  test("is neither used nor written by another user than its owner", () => {
    const asOther = join(directory, "as-other.cjs");
    writeFileSync(asOther, "const uid = process.geteuid(); process.geteuid = () => uid + 1;");
    const env = { NODE_OPTIONS: `--require=${asOther}` };
    plant();
    expect(launch("etcdctl", { env })).toBe("source");
    rmSync(join(directory, ".cache"), { recursive: true });
    expect(launch("etcdctl", { env })).toBe("source");
    expect(existsSync(join(directory, ".cache"))).toBe(false);
  });

  test("is not written by help or a failed command, and needs no home", () => {
    install(printing("source"));
    expect(launch("etcdctl", { word: "--help" })).toBe("source");
    for (const HOME of ["", join(directory, "missing"), join(directory, "package.json")])
      expect(launch("etcdctl", { env: { HOME } })).toBe("source");
    expect(existsSync(join(directory, "missing"))).toBe(false);
    install("(function () { process.exitCode = 3; })");
    expect(launch("etcdctl")).toBe("3: ");
    expect(cached()).toEqual([]);
  });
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
