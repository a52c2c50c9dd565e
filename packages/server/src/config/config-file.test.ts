import { expect, test } from "vitest";
import { readConfigFile } from "./config-file.js";
import { loadConfig } from "./load-config.js";

function load(argv: readonly string[], file: string | Uint8Array = "", environment = {}) {
  const readFile = (_path: string, notes: Parameters<typeof readConfigFile>[1]) => readConfigFile(file, notes);
  const result = loadConfig({ argv, environment, host: { defaultHost: undefined }, readFile, version: "" });
  if (result.kind !== "run") throw new Error(JSON.stringify(result));
  return { ...result, warnings: result.notes.filter(({ level }) => level === "warn").map(({ message }) => message) };
}

const fromFile = (file: string | Uint8Array) => load(["--config-file=c"], file);
const clean = "# für m\nname: m\ndata-dir: /srv/données\nsocket-options:\n  reuse-port: true\n";
const utf16 = (text: string) => Buffer.from(text, "utf16le");

test.each([
  ["CR", clean.replaceAll("\n", "\r")],
  ["CR LF", clean.replaceAll("\n", "\r\n")],
  ["CR CR LF", clean.replaceAll("\n", "\r\r\n")],
  ["Unicode line separators", clean.replaceAll("\n", "\u2028")],
  ["no-break spaces", clean.replaceAll(" ", "\u00a0").replaceAll("\n", "\u00a0\n")],
  ["byte order marks", Buffer.from(`\ufeff${clean.replace("data", "\ufeffdata")}`)],
  ["UTF-16 LE", utf16(`\ufeff${clean}`)],
  ["UTF-16 BE", utf16(`\ufeff${clean}`).swap16()],
  ["a Latin-1 comment", Buffer.concat([Buffer.from("# für\n", "latin1"), Buffer.from(clean)])],
  ["document markers and Ctrl-Z", `---\n${clean}---\n\u001a`],
  ["anchors and merge keys", `${clean}  <<: &a {}\n`],
])("a file with %s gives the clean file's settings", (_name, file) => {
  expect(fromFile(file).config).toMatchObject({ name: "m", dataDir: "/srv/données", socketReusePort: true });
  expect(fromFile(file).warnings).toEqual([]);
});

test("a comment of another language is named as the cause", () => {
  expect(() => fromFile('// mine\n{"name": "m"}')).toThrow("remove the lines that begin with //");
});

test("UTF-16 without a byte order mark is refused, not guessed", () => {
  for (const file of [utf16(clean), utf16(clean).swap16()]) expect(() => fromFile(file)).toThrow("save it as UTF-8");
});

test("a path in another encoding is refused, not misread", () => {
  expect(() => fromFile(Buffer.from(clean, "latin1"))).toThrow("data-dir: has characters that are not valid UTF-8");
});

test.each([
  ["backup-retention: 720h", "720h0m0s"],
  ["backup-retention: 31536000000000000", "8760h0m0s"],
  ["backup-retention: 30d", "720h0m0s"],
  ["backup-retention: 0", "0s"],
  ["grpc-keepalive-timeout: 2e10", "20s"],
  ["heartbeat-interval: 0.2s", "200ms"],
  ['election-timeout: "2000"', "2s"],
  ["auth-token-ttl: 10m", 600],
  ["quota-backend-bytes: 8e9", 8_000_000_000],
  ["auto-compaction-retention: 1", "1"],
  ["initial-cluster-token: 2024-01-01", "2024-01-01"],
  ["name: 007", "007"],
  ["name: no", "no"],
  ['pre-vote: "off"', false],
  ["log-outputs: stdout, stderr", "stderr,stdout"],
  ['log-outputs: [" stdout "]', "stdout"],
  ["listen-metrics-urls: [http://127.0.0.1:1, http://127.0.0.1:2]", "http://127.0.0.1:1,http://127.0.0.1:2"],
])("%s means %s", (line, value) => {
  expect(fromFile(line).settings[line.slice(0, line.indexOf(":"))]).toBe(value);
});

test("a tiny bare duration of etcd's stays nanoseconds, with a warning", () => {
  const { settings, warnings } = fromFile("name: m\ngrpc-keepalive-timeout: 20");
  expect(settings["grpc-keepalive-timeout"]).toBe("20ns");
  expect(warnings).toEqual([expect.stringContaining("write a unit, as in 20s")]);
});

test("a key in another spelling has no effect, and the warning names the right one", () => {
  const { config, notes } = fromFile("name: m\nwal_dir: /x\ncert-file: c");
  expect(config.walDir).toBeUndefined();
  expect(notes[0]?.fields?.["did-you-mean"]).toEqual({
    wal_dir: "wal-dir",
    "cert-file": "client-transport-security.cert-file",
  });
});

test("flags, variables and keys of etcd 3.4 to 3.6 set today's, with a warning", () => {
  const old = {
    "experimental-enable-lease-checkpoint": "true",
    "experimental-watch-progress-notify-interval": "5s",
    "enable-v2": "false",
    "discovery-proxy": "http://proxy.example",
  };
  const entries = Object.entries({ name: "m", ...old });
  const variables = entries.map(([name, text]) => [`ETCD_${name.toUpperCase().replaceAll("-", "_")}`, text]);
  for (const { config, settings, warnings } of [
    load(entries.map(([name, text]) => `--${name}=${text}`)),
    load([], "", Object.fromEntries(variables)),
    fromFile(entries.map(([name, text]) => `${name}: ${text.replace("5s", "5000000000")}`).join("\n")),
  ]) {
    expect([config.featureGates.LeaseCheckpoint, settings["watch-progress-notify-interval"]]).toEqual([true, "5s"]);
    expect(warnings.filter((text) => text.includes("was removed"))).toEqual([
      "--experimental-watch-progress-notify-interval was removed from etcd; use --watch-progress-notify-interval",
      "--experimental-enable-lease-checkpoint was removed from etcd; use --feature-gates=LeaseCheckpoint=true",
      "--enable-v2 was removed from etcd; it has no effect",
      "--discovery-proxy was removed from etcd; it has no effect",
    ]);
  }
});

test("today's flag or gate wins over its legacy form", () => {
  const { config } = load([
    ...["--max-learners=3", "--experimental-max-learners", "2"],
    ...["--feature-gates=InitialCorruptCheck=false", "--experimental-initial-corrupt-check"],
  ]);
  expect([config.maxLearners, config.featureGates.InitialCorruptCheck]).toEqual([3, false]);
});
