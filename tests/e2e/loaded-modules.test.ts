/**
 * Each program loads only what its command needs: Node's modules, the files of its bundle, and the libraries in those
 * files. A new module belongs in a list here only if the command uses it. Otherwise import it where it is used.
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { isBuiltin } from "node:module";
import { basename, join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Authority } from "../../harness/certificates/authority.js";
import { Program, removeAll } from "../../harness/operate/program.js";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";

const names = (text: string) => text.trim().split(/\s+/);

/** Node has loaded these by itself, or every program uses them. */
const common = names(`
  buffer diagnostics_channel events fs module net path perf_hooks stream timers url util vm
  start.js engine.js`);
const logging = names(`
  assert os worker_threads log-worker.cjs
  pino pino-std-serializers @pinojs/redact quick-format-unescaped atomic-sleep sonic-boom on-exit-leak-free thread-stream
  safe-stable-stringify`);
const storage = names(`
  crypto fs/promises ordered-binary.cjs commit-worker.cjs fetch-worker.cjs
  lmdb @lmdb @harperfast/extended-iterable msgpackr weak-lru-cache ordered-binary fs-native-extensions which-runtime
  @node-rs lz4-napi @exodus/bytes`);
const tables = names(
  "cli-table3 ansi-regex strip-ansi is-fullwidth-code-point emoji-regex string-width @colors/colors",
);
const metrics = names("prom-client bintrees tdigest @opentelemetry/api cluster http https process v8 zlib");

let member: Program;
let secureFlags: string[];
let recorder: string;
let memberLoaded: string[];

beforeAll(async () => {
  member = await Program.place("ours");
  recorder = join(member.directory, "recorder.cjs");
  writeFileSync(
    recorder,
    `const { appendFileSync } = require("node:fs");
    const { prototype } = require("node:module");
    const load = prototype.require;
    prototype.require = function (name) {
      const loaded = load.call(this, name);
      appendFileSync(process.env.LOADED, JSON.stringify([this.filename, name]) + "\\n");
      return loaded;
    };`,
  );
  const record = join(member.directory, "member.loaded");
  member.start({}, { environment: { NODE_OPTIONS: `--require=${recorder}`, LOADED: record } });
  expect(await member.says("ready to serve client requests")).toBe(true);
  memberLoaded = modulesIn(record, "server/bundle/etcd.cjs");

  const authority = new Authority(member.directory, "authority");
  const { certificate, key } = authority.sign("both");
  const secure = await Program.place("ours");
  const url = secure.clientUrl.replace("http:", "https:");
  secure.start({ "listen-client-urls": url, "advertise-client-urls": url, "cert-file": certificate, "key-file": key });
  expect(await secure.says("ready to serve client requests")).toBe(true);
  secureFlags = [`--endpoints=${url}`, `--cacert=${authority.certificate}`, `--cert=${certificate}`, `--key=${key}`];
});

afterAll(removeAll);

/** A native module is named by its package or scope, and a file of a bundle also by the libraries in it. */
function modulesIn(record: string, bundle: string): string[] {
  const main = join(repository, "packages", bundle);
  const requests: [string, string][] = readFileSync(record, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  const found = requests.flatMap(([from, name]) => {
    if (from.includes("node_modules") || name.endsWith("rolldown-runtime.cjs") || name === `./${basename(main)}`)
      return [];
    if (isBuiltin(name)) return name.replace("node:", "");
    return name.startsWith(".") ? [basename(name), ...librariesIn(join(from, "..", name))] : (name.split("/")[0] ?? "");
  });
  return [...new Set([...found, ...librariesIn(main)])].sort();
}

function librariesIn(file: string): string[] {
  if (!existsSync(`${file}.map`)) return [];
  const { sources }: { sources: string[] } = JSON.parse(readFileSync(`${file}.map`, "utf8"));
  return sources.flatMap((source) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(source)?.[1] ?? []);
}

let runCount = 0;

/** With `readyText`, the program is a server, and is stopped when it has logged that. */
async function loadedBy(bundle: string, [program = "", ...words]: readonly string[], readyText?: string) {
  const record = join(member.directory, `${runCount++}.loaded`);
  const child = spawn(process.execPath, ["--require", recorder, join(repository, "bin", program), ...words], {
    env: { LOADED: record },
    stdio: ["ignore", "ignore", "pipe"],
  });
  let log = "";
  child.stderr.on("data", (text) => {
    log += text;
    if (readyText !== undefined && log.includes(readyText)) child.kill("SIGKILL");
  });
  expect(await once(child, "close"), log).toEqual(readyText === undefined ? [0, null] : [null, "SIGKILL"]);
  return modulesIn(record, bundle);
}

function expectOnly(loaded: readonly string[], ...needed: readonly (readonly string[])[]) {
  expect(loaded, "nothing was recorded").toContain("net");
  expect(loaded.filter((name) => ![common, ...needed].flat().includes(name))).toEqual([]);
}

const etcdctl = (...words: string[]) => loadedBy("ctl/bundle/etcdctl.cjs", ["etcdctl", ...words]);

test.each([
  ["put key value", ""],
  ["get key --write-out=json", ""],
  ["del key", ""],
  ["lease list", "etcdctl-lease.cjs"],
  ["member list", "etcdctl-member.cjs"],
  ["endpoint health", "etcdctl-endpoint.cjs"],
])("etcdctl %s", async (words, own) => {
  expectOnly(await etcdctl(`--endpoints=${member.clientUrl}`, ...names(words)), [own]);
});

test("etcdctl get with TLS", async () => {
  expectOnly(await etcdctl(...secureFlags, "get", "key"), ["crypto", "tls"]);
});

test("etcdctl snapshot save and etcdutl snapshot status", async () => {
  const snapshot = join(member.directory, "snapshot.db");
  const saving = await etcdctl(`--endpoints=${member.clientUrl}`, "snapshot", "save", snapshot);
  expectOnly(
    saving,
    names("crypto fs/promises etcdctl-snapshot.cjs etcdctl-receive-snapshot.cjs etcdctl-progress-bar.cjs"),
  );
  const status = await loadedBy("server/bundle/etcdutl.cjs", ["etcdutl", "snapshot", "status", snapshot]);
  expectOnly(status, logging, storage, tables, ["tty"]);
});

test("a member", () => {
  expectOnly(memberLoaded, logging, storage, names("http tty v8"));
});

test.each([
  ["gateway", "ready to proxy client requests", []],
  ["grpc-proxy", "started gRPC proxy", [...metrics, "crypto"]],
])("etcd %s", async (command, readyText, own) => {
  const words = [command, "start", `--endpoints=${member.clientUrl}`, `--listen-addr=127.0.0.1:${await freePort()}`];
  const loaded = await loadedBy("server/bundle/proxies.cjs", ["etcd", ...words], readyText);
  expectOnly(
    loaded.filter((name) => !name.startsWith("proxies-")),
    logging,
    own,
  );
});
