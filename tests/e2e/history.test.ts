/** `etcdctl history` with the audit logs of a secured cluster. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { EtcdClient } from "@etcd-ts/client";
import { afterAll, beforeAll, expect, test } from "vitest";
import { SecuredCluster } from "../../harness/secured-cluster.js";

const cluster = new SecuredCluster();
const patience = { timeout: 60_000, interval: 200 };
const logs = () => cluster.members.map(({ directory }) => join(directory, "audit.log"));
const endpoint = (index) => `https://127.0.77.${index + 1}:${cluster.members[index].port}`;
const at = (index, command, user) => cluster.output(`export ETCDCTL_ENDPOINTS=${endpoint(index)}; ${command}`, user);
const history = async (key, files = logs()) =>
  JSON.parse(await cluster.output(`etcdctl history -w json ${key} ${files.join(" ")}`));
const authors = async (key, files?) =>
  (await history(key, files)).changes.map(({ type, authors }) =>
    [type, ...authors.flatMap(({ certainty, action, user }) => [certainty, action, user ?? "-"])].join(" "),
  );

beforeAll(async () => {
  await cluster.start(["ours", "ours"], { flags: { "audit-log": "audit.log", "audit-log-writes-only": "true" } });
  await cluster.output(`etcdutl cert add certs --user alice,bob && for user in root alice bob; do
    etcdctl user add $user --no-password && etcdctl user grant-role $user root; done && etcdctl auth enable`);
}, 180_000);
afterAll(() => cluster.close());

test("it names the author of each kind of change, and nobody whose call changed nothing", {
  timeout: 300_000,
}, async () => {
  await at(0, "etcdctl put app/config $'a: 1\\nb: 2'", "alice");
  await at(1, `printf '\\nput app/config "a: 1\\\\nb: 3"\\n\\n\\n' | etcdctl txn`, "bob");
  await at(0, "etcdctl del --prefix app/", "alice");
  await at(1, "etcdctl del app/config", "bob");
  await at(
    1,
    'id=$(etcdctl lease grant 600 | cut -d" " -f2); etcdctl put app/config leased --lease=$id; etcdctl lease revoke $id',
    "bob",
  );
  const client = clientOf(0, "alice");
  // The write may lose the race against the expiry on a slow machine.
  await expect
    .poll(async () => client.kv.put("app/config", "brief", { lease: (await client.lease.grant(2)).id }), patience)
    .toBeDefined();
  client.close();
  await expect
    .poll(() => authors("app/config"), patience)
    .toEqual([
      "PUT certain Put alice",
      "PUT certain Txn bob",
      "DELETE certain DeleteRange alice",
      "PUT certain Put bob",
      "DELETE certain LeaseRevoke bob",
      "PUT certain Put alice",
      "DELETE certain lease_expired -",
    ]);
  expect(await cluster.output(`etcdctl history app/config ${logs().join(" ")}`)).toMatch(
    /revision 3, changed, [\dT:-]+Z\nby: bob from 127[\d.:]+, Txn\n {2}a: 1\n- b: 2\n\+ b: 3\n/,
  );
  expect(await cluster.output("etcdctl history app/config")).toMatch(
    /^revision 8, deleted, (before )?[\dT:-]+Z\n- brief$/m,
  );
});

function clientOf(index, user) {
  const [caFile, certFile, keyFile] = ["ca.crt", "client.crt", "client.key"].map((name) =>
    join(cluster.directory, "certs/users", user, name),
  );
  return new EtcdClient({ endpoints: [endpoint(index)], tls: { caFile, certFile, keyFile }, timeoutMs: 60_000 });
}

test("concurrent writes get their own authors", async () => {
  const clients = { alice: clientOf(0, "alice"), bob: clientOf(1, "bob") };
  await Promise.all(
    Object.entries(clients).flatMap(([user, client]) => Array.from({ length: 120 }, () => client.kv.put("busy", user))),
  );
  for (const client of Object.values(clients)) client.close();
  const matches = async () =>
    (await history("busy")).changes.filter(
      ({ value, authors }) => authors.length === 1 && authors[0].user === atob(value),
    );
  await expect.poll(matches, patience).toHaveLength(240);
});

test("it says where the logs have a gap", async () => {
  const lines = readFileSync(logs()[0], "utf8")
    .split("\n")
    .map((line) => (line.includes("DeleteRange") ? '{"dropped":1}' : line));
  writeFileSync(join(cluster.directory, "cut.log.gz"), gzipSync(`${lines.join("\n")}{"ts":"20`));
  const text = await cluster.output(`etcdctl history app/config cut.log.gz ${logs()[1]}`);
  expect(text).toMatch(/revision 4, deleted.*\nby: not in these audit logs\n/);
  expect(text).toContain("The audit logs lack 1 of 7 changes.");
  expect(text).toMatch(/cut.log.gz has a gap between revisions 2 and \d: the member dropped 1 line/);
  expect(text).toMatch(/cut.log.gz has a gap after revision \d+: 1 line cannot be read/);
  expect(await cluster.run("etcdctl history app/config none.log")).toMatchObject({
    code: 6,
    text: expect.stringContaining("no such file"),
  });
});

test("a call that a restore has undone is not the author", async () => {
  const [line] = readFileSync(logs()[0], "utf8").match(/.*"app\/config".*/)!;
  writeFileSync(
    join(cluster.directory, "old.log"),
    JSON.stringify({ ...JSON.parse(line), ts: "2020-01-01T00:00:00.000Z", user: "carol" }),
  );
  expect((await authors("app/config", [...logs(), "old.log"]))[0]).toBe("PUT certain Put alice");
});

test("it begins at the last compaction", async () => {
  await cluster.output("etcdctl compaction 5");
  const text = await cluster.output("etcdctl history app/config");
  expect(text).toMatch(/^revision 5, oldest value kept/);
  expect(text).toContain("compacted at revision 5");
  expect(await cluster.output("etcdctl history never")).toContain("The key has no changes since the last compaction.");
});

test("--audit-log-writes-only leaves out the reads", async () => {
  await at(
    0,
    `etcdctl get busy; etcdctl member list; etcdctl alarm list; printf '\\nget busy\\n\\n\\n' | etcdctl txn; etcdctl put last 1`,
  );
  await expect.poll(() => readFileSync(logs()[0], "utf8"), patience).toContain('"last"');
  const methods = new Set(readFileSync(logs()[0], "utf8").match(/(?<="method":"[^"]*\/)\w+(?=")/g));
  methods.delete("Compact");
  for (const name of ["UserAdd", "UserGrantRole", "AuthEnable"]) methods.delete(name);
  expect([...methods].sort()).toEqual(["DeleteRange", "LeaseGrant", "Put"]);
});
