/** `etcdctl export` and `import`, and the guide that shows them. */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { promisify } from "node:util";
import { EtcdError } from "@etcd-ts/api";
import { EtcdClient, KvClient } from "@etcd-ts/client";
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { ourMember, type Server, subject } from "../../harness/contract/client-servers.js";
import { etcdctl } from "../../harness/programs/etcdctl.js";
import { repository } from "../../harness/repository.js";

let server: Server;
let client: EtcdClient;
beforeAll(async () => {
  // With these limits, a transaction of the usual 100 keys is refused until it has shrunk to 10 or fewer.
  server = await subject.start({ "max-txn-ops": "10", "max-request-bytes": "100000" });
  client = new EtcdClient({ endpoints: [server.endpoint] });
});
beforeEach(async () => void (await client.kv.delete("", { prefix: true })));
afterEach(() => void vi.restoreAllMocks());
afterAll(async () => {
  client?.close();
  await server?.close();
});

const ctl = (line: string, input: string | Uint8Array = "", io = {}) =>
  etcdctl(server.endpoint, line.split(" "), input, { outputColumns: 80, ...io });
const stored = async () => {
  const { kvs } = await client.kv.get("", { prefix: true });
  return Object.fromEntries(kvs.map((kv) => [kv.key, kv.value].map((bytes) => Buffer.from(bytes).toString("latin1"))));
};
const exportOf = (...entries: object[]) => JSON.stringify({ keys: entries });
/** The keys k100, k101 and so on. */
const settings = (count: number) => Array.from({ length: count }, (_, i) => `k${100 + i}=v\n`).join("");

/** Calls `after` when a transaction that writes has been applied, before etcdctl has its response. */
function afterWrite(number: number, after: () => unknown): void {
  const { txn } = KvClient.prototype;
  let count = 0;
  vi.spyOn(KvClient.prototype, "txn").mockImplementation(async function (this: KvClient, request, options) {
    const response = await txn.call(this, request, options);
    if (request.compare !== undefined && ++count === number) await after();
    return response;
  });
}

test("values reach a pipe only on request", async () => {
  await client.kv.put("a", "stored");
  await client.kv.put("ab", "deleted");
  const piped = (flags: string) => ctl(`import - --format=env${flags}`, "a=new\n", { outputColumns: undefined });
  expect((await piped("")).out).toMatch(/^~ a\n/);
  expect((await piped(" --prefix=a --separator=b --delete")).out).not.toMatch(/"(stored|deleted|new)"/);
  expect((await piped(" --show-values")).out).toMatch(/^~ a {2}"stored" -> "new"\n/);
  expect((await piped(" --show-values --hide-values")).error).toContain("cannot be combined");
});

test("the guide's commands print what it shows", async () => {
  const page = readFileSync(join(repository, "docs/guides/etcdctl.md"), "utf8");
  const lines = [...page.matchAll(/```console\n(.*?)```/gs)].flatMap(([, block]) => block!.split(/(?<=\n)/));
  const script = lines.flatMap((line) => (line.startsWith("$ ") ? line.slice(2) : [])).join("");
  const cwd = mkdtempSync(join(tmpdir(), "etcd-ts-guide-"));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  const env = {
    ...process.env,
    NODE: process.execPath,
    CTL: join(repository, "bin/etcdctl"),
    ETCDCTL_ENDPOINTS: server.endpoint,
  };
  const program = `etcdctl() { "$NODE" "$CTL" --command-timeout=2m "$@"; }\n${script}`;
  const { stdout } = await promisify(execFile)("sh", ["-ec", program], { cwd, env });
  expect(script).toContain("--delete --apply");
  expect(stdout).toBe(lines.filter((line) => !line.startsWith("$ ")).join(""));
});

test("a round trip keeps every byte, prints no control character, and exports the same text again", async () => {
  const texts = ["", "\ufeffa", "a\r\nb\r", "\x1b[2J\x7f\u009b\u202e\u2028", "e\u0301 值😀", '\\"', "\0", "1.10"];
  const samples = [
    ...texts.map((each) => Buffer.from(each)),
    ...["ff00", "eda080", "c080"].map((hex) => Buffer.from(hex, "hex")),
  ];
  for (const bytes of samples) await client.kv.put(Buffer.concat([Buffer.from("/p/"), bytes]), bytes);
  await ctl("import - --prefix=/p/ --apply", settings(120));
  const before = await stored();
  await client.kv.put("/q", "outside");
  const exported = await ctl("export /p/");
  await client.kv.delete("", { prefix: true });
  const imported = await ctl("import - --apply", exported.out);
  expect(imported.out).toContain("Done: 131 keys created");
  expect(await stored()).toEqual(before);
  expect(await ctl("export /p/")).toEqual(exported);
  expect(exported.out + imported.out).not.toMatch(/(?!\n)[\p{C}\p{Zl}]/u);
  expect((await ctl("import - --apply", exported.out)).out).toBe(
    "0 to create, 0 to change, 131 unchanged.\nThere is nothing to do.\n",
  );
});

test("without --apply nothing is written, and the difference shows where a long value changes", async () => {
  const long = (middle: string) => "a".repeat(500) + middle + "z".repeat(500);
  await client.kv.put("/p/long", long("old"));
  await client.kv.put("/p/other", "secret");
  const [before, file] = [await stored(), `long=${long("new")}\n`];
  expect((await ctl("import - --prefix=/p --delete", file)).out).toMatch(
    /^~ \/p\/long {2}\.{3}"a{30}oldz+"\.{3} \(1003 bytes\) -> \.{3}"a{30}newz+".*\n- \/p\/other {2}"secret"\n/,
  );
  expect((await ctl("import - --prefix=/p --delete --hide-values", file)).out).toMatch(
    /^~ \/p\/long\n- \/p\/other\n0 to/,
  );
  expect(await stored()).toEqual(before);
});

const one = { key: "/p/a", value: "1" };
test.each([
  ["--prefix=/p/", "", 3, "contains no keys"],
  ["--prefix=/p/", "# nothing\n", 3, "contains no keys"],
  ["--prefix=/p/", "{}", 3, "contains no keys"],
  ["--prefix=/p/", exportOf(), 3, "contains no keys"],
  ["--prefix=/p/", exportOf(one).slice(0, -2), 3, "line 1: The JSON is incomplete"],
  ["--prefix=/p/", exportOf(one, { ...one, value: "2" }), 3, "The key /p/a appears earlier"],
  ["--prefix=/p/", exportOf(one, { ...one, key: "/q" }), 3, "outside --prefix=/p/: /q. Nothing"],
  ["--prefix=/p/", '{"keys":[\n<<<<<<< HEAD\n', 3, "line 2: Invalid JSON at `<<<<<<< HEAD`. Nothing"],
  ["--prefix=/p/", '{"keys":[{"kty":"RSA"}]}', 3, "If it is plain JSON, add --format=json."],
  ["--prefix=/p/", '{"/p/kept":"2"}', 3, "would replace /p/kept by /p//p/kept"],
  ["--prefix=/p/", '{"header":{"revision":3},"kvs":[{"key":"L3AvYQ==","value":"MQ=="}],"more":true}', 3, "--limit"],
  ["--prefix=/p", exportOf(one), 3, "would also remove /pear"],
  ["--prefix=", "a=1\n", 128, "needs a --prefix"],
  ["--prefix=/p/ --format=toml", "a=1\n", 128, "must be one of"],
  ["--prefix=/p/ --user=ci", "a=1\n", 128, "set ETCDCTL_PASSWORD"],
  ["--prefix=/p/ -w=table", "a=1\n", 4, "not supported"],
])("--delete %s refuses %j", async (flags, file, exit, cause) => {
  for (const key of ["/p/kept", "/pear"]) await client.kv.put(key, "1");
  expect(await ctl(`import - --delete --apply ${flags}`, file)).toEqual({
    exit,
    out: "",
    error: expect.stringContaining(cause),
  });
  expect(await stored()).toEqual({ "/p/kept": "1", "/pear": "1" });
});

test.each([
  "password: !Xk9secret",
  "password: !Xk9secret x",
  "password: !Xk9!secret x",
  "password: *Xk9secret",
  "password: |Xk9secret",
  "password: @Xk9secret",
  "password: {Xk9secret}",
  'password: "\\UXk9secret"',
  "password: [{Xk9: 1, Xk9: 2}]",
  '{"password": Xk9secret}',
  '{"a": 1 "password": "Xk9secret"}',
  '{"keys":[{"key":"a","value":"b","Xk9":"secret"}]}',
  '[{"key":"a","flags":0,"value":"Xk9secret"}]',
  'PASSWORD=a\nXk9="secret',
])("--hide-values shows no part of the value in %j", async (file) => {
  const { exit, out, error } = await ctl("import - --hide-values", file);
  expect([exit, out, error]).toEqual([3, "", expect.stringMatching(/, line \d: /)]);
  expect(error).not.toMatch(/Xk9|secret|@/);
});

test("--exit-code is 8 if there is something to change", async () => {
  const exitOf = async (flags: string) => (await ctl(`import - --prefix=/p/ ${flags}`, "a=1\n")).exit;
  expect([await exitOf("--exit-code"), await stored()]).toEqual([8, {}]);
  expect([await exitOf("--exit-code --apply"), await exitOf("--exit-code")]).toEqual([8, 0]);
  await client.kv.put("/p/b", "2");
  expect([await exitOf("--exit-code"), await exitOf("--exit-code --delete"), await exitOf("--delete")]).toEqual([
    0, 8, 0,
  ]);
});

test.each([
  ["a=1\n", "read as .env"],
  ["a: 1\n", "read as YAML"],
  ['[{"key":"a","flags":0,"value":""}]', "read as Consul's export"],
  ["key,value\na,1\n", "The accepted formats are"],
  ["; a\n[db]\nport = 1\n", "The accepted formats are"],
  ["a=1\n[db]\nport=1\n", "The accepted formats are"],
])("the output for %j names the format", async (file, text) => {
  expect((await ctl("import -", file)).error).toContain(text);
});

test("--delete warns of a YAML file that ends within a line", async () => {
  expect((await ctl("import - --prefix=/p/ --delete", "a: 1\nb: 2")).error).toContain("cut short");
  expect((await ctl("import - --prefix=/p/ --delete --format=yaml", "a: 1\nb: 2\n")).error).toBe("");
});

test("names that repeat the prefix get a warning, and are written if they replace no key", async () => {
  await client.kv.put("p/old", "1");
  expect(await ctl("import - --prefix=p --delete --apply", "p:\n  a: 1\n")).toMatchObject({
    exit: 0,
    error: expect.stringContaining("twice, as in p/p/a."),
  });
  expect(await stored()).toEqual({ "p/p/a": "1" });
  expect((await ctl("import - --prefix=p --format=yaml", "p:\n  a: 1\nb: 2\n")).error).toBe("");
  expect((await ctl("import - --prefix=p/", (await ctl("export p/")).out)).error).toBe("");
});

test("standard input is read only up to the size limit", async () => {
  const child = spawn(process.execPath, [join(repository, "bin/etcdctl"), "import", "-"]);
  const megabyte = Buffer.alloc(1024 * 1024, "a");
  const sent = pipeline(Array(300).fill(megabyte), child.stdin).catch(() => "closed early");
  const [error, [exit]] = await Promise.all([text(child.stderr), once(child, "exit")]);
  expect([exit, error, await sent]).toEqual([3, expect.stringContaining("larger than 256 MB"), "closed early"]);
});

test("an old export does not take a key from the lease that holds it now", async () => {
  const [former, present] = [await client.lease.grant(600), await client.lease.grant(600)];
  await client.kv.put("/p/leader", "former", { lease: former.id });
  await client.kv.put("/p/port", "1");
  const { out: file } = await ctl("export /p/");
  await client.kv.put("/p/leader", "present", { lease: present.id });
  await client.kv.put("/p/port", "2");
  expect((await ctl("import - --prefix=/p/ --delete --apply", file)).out).toContain(
    "! /p/leader  (skipped, because another lease holds it now)\n0 to create, 1 to change, 0 to delete, 1 skipped,",
  );
  expect(await stored()).toEqual({ "/p/leader": "present", "/p/port": "1" });
  await client.kv.delete("/p/leader");
  await ctl("import - --apply", file);
  expect((await client.kv.get("/p/leader")).kvs[0]?.lease).toBe(former.id);
});

test.each(["skip", "grant", "detach"])("--missing-leases=%s leaves a key to its new owner", async (policy) => {
  const { id } = await client.lease.grant(600);
  await client.kv.put("/p/leader", "present", { lease: id });
  const file = '{"keys":[{"key":"/p/leader","value":"former","lease":"1234","ttl":600}]}';
  const { out } = await ctl(`import - --missing-leases=${policy} --apply`, file);
  expect(out).toContain("! /p/leader  (skipped, because another lease holds it now)");
  expect(await stored()).toEqual({ "/p/leader": "present" });
});

test("a key keeps its lease, and one whose lease has ended is written only on request", async () => {
  const leaseOf = async () => (await client.kv.get("/p/a")).kvs[0]?.lease;
  const { id } = await client.lease.grant(600);
  await client.kv.put("/p/a", "1", { lease: id });
  const { out: file } = await ctl("export /p/");
  expect((await ctl("import - --prefix=/p/ --apply", "a=2")).out).toContain(
    `still expires with lease ${id.toString(16)}`,
  );
  expect(await leaseOf()).toBe(id);
  await client.lease.revoke(id);
  expect((await ctl("import - --apply", file)).out).toContain("! /p/a  (skipped");
  expect(await leaseOf()).toBeUndefined();
  await ctl("import - --apply --missing-leases=grant", file);
  expect((await client.lease.timeToLive((await leaseOf())!)).grantedTtl).toBe(600);
  await client.kv.delete("/p/a");
  await ctl("import - --apply --missing-leases=detach", file);
  expect(await leaseOf()).toBe(0n);
});

test.each(["/p/k108", "/p/a-old"])(
  "it stops at %s, which another client has changed, and has deleted nothing",
  async (key) => {
    await client.kv.put("/p/a-old", "1");
    afterWrite(1, () => client.kv.put(key, "theirs"));
    const { exit, error } = await ctl("import - --prefix=/p/ --delete --apply --format=env", settings(11));
    expect([exit, ...error.split("\n")]).toEqual([
      1,
      "Stopped after 6 of 12 changes: 6 keys created, 0 changed, 0 deleted.",
      "The listed changes were made up to and including /p/k105.",
      "Run the import again to see what still differs.",
      `Error: another client has changed ${key} since the comparison`,
      "",
    ]);
    expect(await stored()).toMatchObject({ "/p/a-old": expect.anything(), [key]: "theirs" });
  },
);

test("an interruption lets the transaction in flight finish, and a second run does the rest", async () => {
  const controller = new AbortController();
  afterWrite(1, () => controller.abort());
  const first = await ctl("import - --apply", settings(20), { interruption: () => controller.signal });
  expect(first).toMatchObject({ exit: 5, error: expect.stringContaining("Stopped after 10 of 20") });
  expect((await ctl("import - --apply", settings(20))).out).toContain("Done: 10 keys created");
});

test("it names the keys whose outcome is unknown", async () => {
  afterWrite(2, () => Promise.reject(new EtcdError({ code: 14, message: "etcdserver: request timed out" })));
  expect((await ctl("import - --apply", settings(20))).error).toContain(
    "the 10 keys from k110 to k119 may or may not have been applied",
  );
});

test("values near the request limit are written one by one, and one above it is named", async () => {
  const file = JSON.stringify({ a: "a".repeat(99_800), b: "b".repeat(99_800), c: "c".repeat(100_000) });
  const { exit, error } = await ctl("import - --apply", file);
  expect(exit).toBe(1);
  expect(error).toMatch(/Stopped after 2 of 3.*for c was refused.*100000 bytes.*--max-request-bytes/s);
});

test("large values are exported in small pages", async () => {
  for (let i = 0; i < 70; i++) await client.kv.put(`/p/${i}`, "v".repeat(99_000));
  expect(JSON.parse((await ctl("export /p/ --max-recv-bytes=5000000")).out).keys).toHaveLength(70);
});

test("a closed pipe ends it before anything is written", async () => {
  const child = spawn(process.execPath, [
    join(repository, "bin/etcdctl"),
    "import",
    "-",
    "--apply",
    `--endpoints=${server.endpoint}`,
    "--command-timeout=2m",
  ]);
  child.stdout.destroy();
  child.stdin.end("a=1\n");
  const [error, [exit]] = await Promise.all([text(child.stderr), once(child, "exit")]);
  expect([exit, error, await stored()]).toEqual([141, expect.stringContaining("Nothing was changed"), {}]);
});

/** Starts a member whose user `ci` may read and write /p/ only. */
async function startWithUser(start: typeof subject.start, ...more: string[]) {
  const own = await start({ "bcrypt-cost": "4" });
  onTestFinished(() => own.close());
  const setUp = ["user add root:r", "user add ci:c", "role add ci", "role grant-permission ci readwrite /p/ --prefix"];
  for (const line of [
    ...setUp,
    "user grant-role ci ci",
    "put /p/old 1",
    "put /p/leased 1 --ttl=600",
    ...more,
    "auth enable",
  ]) {
    expect(await etcdctl(own.endpoint, line.split(" "))).toMatchObject({ exit: 0 });
  }
  return (line: string, input = "", io = {}) => etcdctl(own.endpoint, line.split(" "), input, io);
}

test("permission for the prefix is enough, and the password is asked for on standard error", async () => {
  const run = await startWithUser(subject.start);
  expect((await run("import - --prefix=/p/ --delete --apply --user=ci:c", "a=1\n")).out).toContain(
    "1 key created, 0 changed, 1 deleted",
  );
  const readPassword = vi.fn(async () => "c");
  const { out } = await run("export /p/ --user=ci", "", { readPassword });
  expect(JSON.parse(out).keys).toMatchObject([one, { key: "/p/leased", ttl: 600 }]);
  expect(readPassword).toHaveBeenCalledWith("Password: ", "error");
  expect(await run("export / --user=ci:c")).toEqual({
    exit: 1,
    out: "",
    error: "Error: etcdserver: permission denied\n",
  });
});

test("it waits for a rate limit, and stops at a quota", async () => {
  const rules = ["quota set slow --for-user=ci --requests-per-second=3", "quota set small --prefix=/p/ --keys=150"];
  const run = await startWithUser(ourMember.start, ...rules);
  const { exit, error } = await run("import - --prefix=/p/ --apply --user=ci:c", settings(250));
  expect(exit).toBe(1);
  expect(error).toMatch(/Stopped after 100 of 250.*was refused.*quota "small" exceeded/s);
});
