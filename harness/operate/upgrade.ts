/** docs/operations/upgrading.md: from the previous release to this build, and back. The logs are in build/upgrade-logs. */

import assert from "node:assert/strict";
import { copyFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { keysOf, stateOf } from "../backups/state.js";
import { until } from "../cluster/cluster.js";
import { SteadyLoad } from "../cluster/steady-load.js";
import { repository } from "../repository.js";
import { Program } from "./program.js";
import type { Row } from "./row.js";
import { password, patienceMs, type Release, TwoReleases } from "./two-releases.js";
import { SdkLoad } from "./upgrade-load.js";

const user = "app";

async function addUser(cluster: TwoReleases): Promise<void> {
  const { auth } = cluster.client();
  await auth.roleAdd(user);
  await auth.roleGrantPermission(user, { type: "READWRITE", key: "", prefix: true });
  await auth.userAdd(user, password);
  await auth.userGrantRole(user, user);
}

async function leaderLast(cluster: TwoReleases): Promise<Program[]> {
  const leader = await cluster.leader();
  return [...cluster.members.filter((member) => member !== leader), leader];
}

async function lead(cluster: TwoReleases, member: Program): Promise<void> {
  const { memberId } = (await cluster.client([member]).maintenance.status()).header;
  await cluster.output("previous", `etcdctl move-leader ${memberId.toString(16)}`);
}

async function expectSameData(cluster: TwoReleases): Promise<void> {
  const { revision } = (await cluster.client().kv.put("hashed", "")).header;
  const hashes = cluster.members.map(async (member) => {
    const client = cluster.client([member]);
    await client.kv.get("hashed");
    return (await client.maintenance.hashKv({ revision })).hash;
  });
  assert.equal(new Set(await Promise.all(hashes)).size, 1, "the members' keys differ");
}

function restoreFlags({ flags }: Program): string {
  const names = ["name", "data-dir", "initial-cluster", "initial-advertise-peer-urls"];
  return names.map((name) => `--${name}=${flags[name]}`).join(" ");
}

async function historiesOf(cluster: TwoReleases): Promise<string[]> {
  const list = `etcdctl backup list ${cluster.backupUrl} --identity-file=identity --write-out=json`;
  const histories = JSON.parse(await cluster.output("previous", list)) as { id: string }[];
  return histories.map(({ id }) => id);
}

/** The previous release verifies the store, and restores the present keys from it. Returns the number of histories. */
async function expectBackup(cluster: TwoReleases): Promise<number> {
  const client = cluster.client();
  await client.kv.put("backed up", "");
  const present = await keysOf(client);
  const store = `${cluster.backupUrl} --identity-file=identity`;
  const restored = await Program.place("previous");
  const restore = `etcdutl snapshot restore ${store} --revision=${present.revision} ${restoreFlags(restored)}`;
  let error = "";
  await until("backup of the last write", patienceMs, async () => {
    const outcome = await cluster.run("previous", restore);
    error = outcome.error;
    return outcome.exit === 0 || undefined;
  }).catch(() => assert.fail(error));
  await cluster.startAlone(restored);
  assert.deepEqual((await keysOf(cluster.client([restored]))).keys, present.keys, "the backup has other keys");
  await restored.remove();
  await cluster.output("previous", `etcdctl backup verify ${store}`);
  return (await historiesOf(cluster)).length;
}

/** The SDKs of both releases and Go's client work all the time. */
async function underLoad(cluster: TwoReleases): Promise<string> {
  await SteadyLoad.build();
  await cluster.found("previous");
  await addUser(cluster);
  const access = cluster.authority ? [`-cacert=${cluster.authority.certificate}`, `-user=${user}:${password}`] : [];
  const go = new SteadyLoad(cluster.endpoints, ["-lock", "-pause=50ms", ...access]);
  const loads: SdkLoad[] = [];
  const goOn = async (): Promise<void> => void (await Promise.all(loads.map((load) => load.goesOn())));
  const restart = async (member: Program, release: Release, meanwhile?: () => Promise<void>): Promise<void> => {
    console.log(`        ${new Date().toISOString()} ${member.name} becomes ${release}`);
    await cluster.restart(member, release, meanwhile);
    await goOn();
  };
  try {
    for (const release of ["previous", "ours"] as const) loads.push(await SdkLoad.start(cluster, release, user));
    await go.ready;
    for (const member of await leaderLast(cluster)) await restart(member, "ours");
    const { revision } = (await cluster.client().kv.get("/")).header;
    await cluster.output("ours", "etcdctl defrag");
    await cluster.doctorAccepts("ours");

    // One member goes back, reads entries that it has missed, leads a compaction, and is upgraded again.
    const leader = await cluster.leader();
    await restart(leader, "previous", goOn);
    await lead(cluster, leader);
    await cluster.client().kv.compact(revision);
    await goOn();
    await restart(leader, "ours");

    for (const member of await leaderLast(cluster)) await restart(member, "previous");
    const wrong = (await go.stop()) ? [] : ["calls of Go's client have failed"];
    const clients = cluster.members.map((member) => cluster.client([member]));
    wrong.push(...(await Promise.all(loads.map((load) => load.stop(clients)))).flat());
    if (wrong.length > 0) return wrong.slice(0, 10).join("\n        ");
  } finally {
    go.kill();
    for (const load of loads) await load.close();
  }
  await expectSameData(cluster);
  await cluster.doctorAccepts("previous");
  return `no call has failed, ${await expectBackup(cluster)} backup history`;
}

async function empty(members: readonly Program[]): Promise<void> {
  await Promise.all(members.map((member) => member.stop("SIGKILL")));
  for (const { dataDirectory } of members) rmSync(dataDirectory, { recursive: true });
}

/** Takes these members back, and returns the number of backup histories. Nothing that clients can read may change. */
async function rollBack(cluster: TwoReleases, members: readonly Program[] = cluster.members): Promise<number> {
  await expectBackup(cluster);
  const before = await stateOf(cluster.client());
  for (const member of members) await cluster.restart(member, "previous");
  for (const member of cluster.members) assert.deepEqual(await stateOf(cluster.client([member])), before);
  await expectSameData(cluster);
  await cluster.doctorAccepts("previous");
  return expectBackup(cluster);
}

/** Each way to begin a history leaves records in the database, in the data directory or in the store. */
async function afterDisasters(cluster: TwoReleases): Promise<string> {
  const { members } = cluster;
  await cluster.found("ours");
  await addUser(cluster);
  await cluster.client().kv.put("kept", "1", { metadata: [["idempotency-key", "kept"]] });
  await expectBackup(cluster);

  await empty(members);
  const restoring = { "restore-from": cluster.backupUrl, "restore-identity-file": cluster.file("identity") };
  await cluster.start(members, "ours", restoring);
  const histories = [await rollBack(cluster)];
  assert.equal((await cluster.client().kv.get("kept")).count, 1);

  const [survivor, ...lost] = members as [Program, ...Program[]];
  // This one gets its data from the previous release.
  await empty([survivor]);
  await cluster.start([survivor], "ours");
  await cluster.doctorAccepts("ours", ({ check }) => ["members", "size"].includes(check));
  await empty(lost);
  await cluster.output("ours", `ETCDCTL_ENDPOINTS=${cluster.endpoints[0]} etcdctl recover --lost=m2,m3 --apply`);
  // These get their data from this build.
  await cluster.start(lost, "previous");
  histories.push(await rollBack(cluster, [survivor]));
  assert.equal((await cluster.client().kv.get("kept")).count, 1);

  await empty(members);
  await cluster.start(members, "ours", { "abandon-history": (await historiesOf(cluster)).join() });
  histories.push(await rollBack(cluster));
  assert.equal((await cluster.client().kv.get("kept")).count, 0);
  return `nothing has changed, ${histories.join(", ")} backup histories`;
}

/** The previous release makes no jump, so this build must not make it later. It also refuses an unfinished plan. */
async function unfinished(cluster: TwoReleases): Promise<string> {
  await cluster.found("ours");
  const { revision } = (await cluster.client().kv.put("kept", "1")).header;
  await cluster.output("ours", `ETCDCTL_ENDPOINTS=${cluster.endpoints[0]} etcdctl snapshot save saved.db`);
  const restored = await Program.place("previous");
  await cluster.output("ours", `etcdutl snapshot restore saved.db ${restoreFlags(restored)}`);
  const rises: number[] = [];
  for (const as of ["previous", "ours"] as const) {
    assert.ok(await restored.start({}, { as }).ready(), restored.log);
    rises.push((await cluster.client([restored]).kv.put(as, "")).header.revision - revision);
    await restored.stop();
  }
  const plan = join(repository, "packages/server/src/bootstrap/testdata/recovery-format-2-forced");
  copyFileSync(plan, join(restored.dataDirectory, "member/recovery"));
  await restored.start().ended(patienceMs);
  return `the revision has risen by ${rises.join(" and ")}; ${restored.reason.replace(/^.* has format/, "a plan has format")}`;
}

async function within(isSecured: boolean, observe: (cluster: TwoReleases) => Promise<string>): Promise<string> {
  const cluster = new TwoReleases({ isSecured });
  try {
    return await observe(cluster);
  } finally {
    await cluster.close();
  }
}

export const upgradeRows: readonly Row[] = [
  {
    name: "the previous release, this build, and back, under load, without TLS",
    observe: () => within(false, underLoad),
    expected: "no call has failed, 1 backup history",
    isOurs: true,
  },
  {
    name: "the previous release, this build, and back, under load, secured",
    observe: () => within(true, underLoad),
    expected: "no call has failed, 1 backup history",
    isOurs: true,
  },
  {
    name: "back to the previous release after a restore, a recovery and a new beginning",
    observe: () => within(true, afterDisasters),
    expected: "nothing has changed, 2, 3, 4 backup histories",
    isOurs: true,
  },
  {
    name: "back to the previous release before a restore or a recovery has finished",
    observe: () => within(false, unfinished),
    expected: "the revision has risen by 1 and 2; a plan has format 2; start the release that has written it",
    isOurs: true,
  },
];
