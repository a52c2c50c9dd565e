/** What a member as a process writes: its log, and the audit log. */

import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { build } from "@etcd-ts/api/build";
import { EtcdClient } from "@etcd-ts/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";

type Line = Readonly<Record<string, unknown>>;

let member: Member;
let log: readonly Line[];
let audit: readonly Line[];
const directory = mkdtempSync(join(tmpdir(), "etcd-logs-"));
const auditFile = join(directory, "audit.log");

const linesOf = (path: string): readonly Line[] =>
  readFileSync(path, "utf8")
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Line);

beforeAll(async () => {
  member = await Member.start({
    "etcd-ts-version": build.version,
    "git-sha": build.commit,
    name: "seen",
    command: ["node", join(repository, "bin/etcd")],
    flags: [
      ...["--log-level=info", "--log-outputs=stdout", `--audit-log=${auditFile}`, "--discovery-password=s3cret"],
      ...["--warning-apply-duration=1ns", "--warning-unary-request-duration=1ns"],
    ],
  });
  const url = `http://${member.endpoint}`;
  const client = new EtcdClient({ endpoints: [url] });
  await client.kv.put("by-grpc", "v4lue");
  await client.kv.get("by-grpc");
  await client.kv.txn({ success: [] });
  await expect(client.kv.put("", "v4lue")).rejects.toThrow();
  await (await fetch(`${url}/v3/kv/put`, { method: "POST", body: '{"key":"Zg==","value":"djRsdWU="}' })).text();
  client.close();
  await member.stop();
  log = linesOf(member.logFile);
  audit = linesOf(auditFile);
});

afterAll(async () => {
  await member?.close();
  rmSync(directory, { recursive: true, force: true });
});

test("the log is JSON from its first line, which has the version and all settings, on", () => {
  const [first] = log;
  expect(first).toMatchObject({
    level: "info",
    msg: "starting an etcd server",
    "etcd-version": "3.7.5",
    name: "seen",
    "heartbeat-interval": "100ms",
    "discovery-password": "xxxxx",
    "max-txn-ops": 128,
  });
  expect(log.map(({ msg }) => msg)).toContain("ready to serve client requests");
  expect(ofMessage("starting an etcd server")).toHaveLength(1);
});

const ofMessage = (message: string): readonly Line[] => log.filter(({ msg }) => msg === message);

test("slow requests are logged with what was asked and where the time went", () => {
  const put = ofMessage("apply request took too long").find(({ request }) => String(request).includes("by-grpc"));
  expect(put).toMatchObject({ "expected-duration": "1ns", prefix: "", took: expect.stringMatching(/s$/) });
  expect(put?.["request"]).toMatch(/put:\{key:"by-grpc" value_size:5\}$/);
  const trace = ofMessage("trace").find(({ operation }) => operation === "put");
  expect(trace?.["steps"]).toEqual(
    [
      "wait for the log",
      "write and sync of the log",
      "agreement among raft nodes",
      "wait for earlier entries",
      "apply",
    ].map((step) => expect.stringMatching(new RegExp(`^'${step}' \\(duration: \\S+s\\)$`))),
  );
  const range = ofMessage("trace").find(({ operation }) => operation === "range");
  expect(range?.["steps"]).toHaveLength(2);
  expect(ofMessage("request stats")).toContainEqual(
    expect.objectContaining({ "response type": "/etcdserverpb.KV/Range", remote: expect.stringMatching(/^127/) }),
  );
});

test("only its owner can read a new audit log", () => {
  expect(statSync(auditFile).mode & 0o777).toBe(0o600);
});

test("the audit log has every call, whichever way it came and however it ended, and no value", () => {
  const calls = audit.map(({ method, request, code, via }) => [method, JSON.stringify(request), code, via]);
  expect(calls).toEqual([
    ["/etcdserverpb.KV/Put", '{"key":"by-grpc","value_size":5}', "OK", undefined],
    ["/etcdserverpb.KV/Range", '{"key":"by-grpc"}', "OK", undefined],
    ["/etcdserverpb.KV/Txn", "{}", "OK", undefined],
    ["/etcdserverpb.KV/Put", '{"value_size":5}', "InvalidArgument", undefined],
    ["/etcdserverpb.KV/Put", '{"key":"f","value_size":5}', "OK", "gateway"],
  ]);
  expect(JSON.stringify([log, audit])).not.toMatch(/v4lue|s3cret/);
});
