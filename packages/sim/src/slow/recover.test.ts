/** `etcdctl recover` in scripted runs. The crashes are in long/recover-crashes.test.ts. See docs/internals/recovery.md. */

import { cluster as clusterService, kv, maintenance } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { databasesOf, scrub } from "../damage.js";
import { SimRandom } from "../random.js";
import { RecoveryScenario } from "../testing/recovery-scenario.js";
import { bytesOf } from "../text.js";

const votersOf = (node) =>
  node.member.membership
    .voters()
    .map(({ name }) => name)
    .sort();
const namesOf = (...nodes) => nodes.map(({ name }) => name).sort();

test.each(["leader", "follower"])("two voters lose no acknowledged write with their %s", async (role) => {
  const scenario = new RecoveryScenario({ members: 2 });
  const [leader, follower] = await scenario.founded();
  await scenario.write(leader, 3);
  scenario.promiseAll();
  // The power fails on both, so that the last write is only in the logs, and not known to be committed.
  for (const node of [leader, follower]) node.diskFaults = { ...node.diskFaults, keepsUnsynced: 0 };
  scenario.stop(leader, follower);
  const [lost, survivor] = role === "leader" ? [leader, follower] : [follower, leader];
  scenario.start(survivor);
  await scenario.plan(survivor);
  expect(survivor.member.mvcc.currentRevision()).toBeLessThan(Math.max(...scenario.acknowledged.values()));
  await scenario.recover(survivor, [lost]);
  await scenario.checkRecovered([survivor]);
});

test("the source copies no database, and keeps its index checkpoint, also for the next start", async () => {
  const scenario = new RecoveryScenario({ members: 2 });
  const [lost, source] = await scenario.founded();
  scenario.stop(lost);
  const databases = new Map(source.machine.databases);
  await scenario.recover(source, [lost]);
  expect([...source.machine.databases].map(([path, content]) => databases.get(path) === content)).toEqual([true]);
  expect(scenario.logged.delete("loaded the index checkpoint")).toBe(true);
  await scenario.until("the compaction ends without a write", 2000, () => !source.member.mvcc.compactionPending);
  await scenario.run(1000);
  scenario.stop(source);
  scenario.start(source);
  await scenario.checkRecovered([source]);
  expect(scenario.logged).toContain("loaded the index checkpoint");
  expect(scenario.logged).not.toContain("ignored the index checkpoint; reading all keys from the database");
});

test("a replica with the best log is the source, and only former voters are promoted, beyond --max-learners", async () => {
  const scenario = new RecoveryScenario({ members: 5, replicas: 1 });
  const [leader, b, c, d, e] = await scenario.founded();
  const [ahead, behind] = [await scenario.addReplica("r1"), await scenario.addReplica("r2")];
  scenario.separate([leader], [d, e, behind]);
  await scenario.write(leader, 3);
  await scenario.run(300);
  scenario.promiseAll();
  scenario.stop(leader, b, c);
  expect(await scenario.apply(d, [leader, b, c])).toMatchObject({ kind: "refused" });
  await scenario.plan(d);
  expect(await scenario.apply(d, [leader, b, c])).toMatchObject({ reason: "r1 has a better log than this member" });
  expect(await scenario.recover(d, [leader, b, c], { promotes: false })).toBe(ahead);
  const survivors = [ahead, behind, d, e];
  await scenario.checkRecovered(survivors);
  await scenario.run(500);
  // Three learners are one too many.
  scenario.stop(ahead, d, e);
  scenario.start(ahead, d, e);
  await scenario.promote(d);
  await scenario.run(500);
  await scenario.promote(ahead);
  expect(votersOf(ahead)).toEqual(namesOf(ahead, d, e));
});

test("a second recovery from a member that has missed the first reuses no revision", async () => {
  const scenario = new RecoveryScenario({ members: 3 });
  const [a, b, c] = await scenario.founded();
  scenario.promiseAll();
  scenario.stop(a, c);
  await scenario.recover(b, [a, c]);
  await scenario.write(b, 5);
  scenario.stop(b);
  scenario.start(c);
  await scenario.recover(c, [a, b]);
  await scenario.checkRecovered([c]);
});

test("a second recovery before the promotion still promotes the former voter", async () => {
  const scenario = new RecoveryScenario({ members: 7 });
  const [a, b, c, d, ...survivors] = await scenario.founded();
  scenario.stop(a, b, c, d);
  const first = await scenario.recover(survivors[0], [a, b, c, d], { promotes: false });
  await scenario.checkRecovered(survivors);
  scenario.promiseAll();
  scenario.stop(first);
  const left = survivors.filter((node) => node !== first);
  const second = await scenario.recover(left[0], [first]);
  await scenario.checkRecovered(left);
  expect(votersOf(second)).toEqual(namesOf(...left));
});

test("the source refuses a quorum, a recent leader, a lost member that responds, and one that is not named", async () => {
  const scenario = new RecoveryScenario({ members: 5 });
  const [a, b, c, d, e] = await scenario.founded();
  scenario.stop(a, b);
  expect(await scenario.apply(c, [a, b])).toMatchObject({ code: "quorum" });
  await scenario.leader();
  scenario.stop(c);
  await scenario.run(3000);
  expect(await scenario.apply(d, [a, b, c])).toMatchObject({ code: "too-soon" });
  await scenario.plan(d);
  expect((await scenario.apply(d, [a, b, c, e])).reason).toBe(`${e.name} is named as lost, but responds with data`);
  expect((await scenario.apply(d, [a, b])).reason).toContain(`does not name them: ${c.name};`);
  scenario.start(c);
  await scenario.until("the old cluster goes on", 20_000, () => c.serving);
  expect(await scenario.write(c)).toBe(14);
});

test("a plan is discarded if the source has had a leader since, and a second one is refused meanwhile", async () => {
  const scenario = new RecoveryScenario({ members: 2 });
  const [lost, source] = await scenario.founded();
  scenario.stop(lost);
  await scenario.plan(source);
  const request = { action: "apply", source: String(source.memberId), lost: [lost.name], timeMs: 0 };
  expect(await scenario.ask(source, request)).toMatchObject({ kind: "accepted" });
  expect(await scenario.ask(source, request)).toMatchObject({ reason: "a recovery is under way on this member" });
  scenario.start(lost);
  await scenario.until("the old cluster goes on", 20_000, () => lost.serving);
  scenario.stop(source);
  scenario.start(source);
  await scenario.until("the source serves", 20_000, () => source.serving);
  expect(votersOf(source)).toEqual(namesOf(lost, source));
  expect(await scenario.write(source)).toBe(14);
  expect(source.machine.disk.files.has(`/${source.name}/member/recovery`)).toBe(false);
});

test("an uncommitted removal of the source is left out, and the alarms of removed members are cleared", async () => {
  const scenario = new RecoveryScenario({ members: 3 });
  const [source, b, c] = await scenario.founded();
  scenario.promiseAll();
  await scenario.run(5500);
  await scenario.call(source, maintenance.alarm, { action: 1, memberId: b.memberId, alarm: 1 });
  expect(await scenario.call(source, kv.put, { key: bytesOf("k") })).toMatchObject({ kind: "refused" });
  scenario.separate([source], [b, c]);
  source.member.proposeConfChange({ type: 1, nodeId: source.memberId }, () => {});
  await scenario.run(100);
  scenario.stop(b, c);
  expect(source.running.log.lastIndex()).toBeGreaterThan(source.member.committedIndex);
  await scenario.recover(source, [b, c]);
  await scenario.checkRecovered([source]);
});

test("a quarantined survivor is not the source although its log is the best, and is repaired from the source", async () => {
  const scenario = new RecoveryScenario({ members: 5 });
  const [a, b, c, intact, damaged] = await scenario.founded();
  scenario.promiseAll();
  scenario.separate([intact], [a, b, c, damaged]);
  await scenario.write(damaged, 3);
  scenario.stop(a, b, c);
  scenario.cluster.fabric.heal();
  for (const [, content] of databasesOf(damaged)) content.damage("flipped bit", new SimRandom(1));
  damaged.wasDamaged = true;
  scrub(damaged);
  await scenario.until("the damage is found", 30_000, () => damaged.member.quarantine.isActive);
  const plan = await scenario.plan(intact);
  expect(plan).toMatchObject({ source: { name: intact.name }, mayHoldMore: [{ name: damaged.name }] });
  expect((await scenario.apply(damaged, [a, b, c])).kind).not.toBe("accepted");
  await scenario.recover(intact, [a, b, c]);
  await scenario.until("the repair ends", 60_000, () => !damaged.member.quarantine.isActive);
  await scenario.checkRecovered([intact, damaged]);
});

test("a CORRUPT alarm that names a lost member ends with the recovery", async () => {
  const scenario = new RecoveryScenario({ members: 2 });
  const [source, lost] = await scenario.founded();
  scenario.promiseAll();
  await scenario.call(source, maintenance.alarm, { action: 1, memberId: lost.memberId, alarm: 2 });
  expect(await scenario.put(source)).toMatchObject({ kind: "refused" });
  scenario.stop(lost);
  await scenario.recover(source, [lost]);
  await scenario.checkRecovered([source]);
});

test("a survivor without pre-vote follows although its term has passed the source's", async () => {
  const scenario = new RecoveryScenario({ members: 5, join: "urls", preVote: false });
  const [a, b, c, d, e] = await scenario.founded();
  scenario.promiseAll();
  scenario.stop(a, b, c);
  const { source: chosen } = await scenario.plan(d);
  const [source, other] = chosen.name === d.name ? [d, e] : [e, d];
  await scenario.apply(source, [a, b, c]);
  await scenario.until("the other has the new term", 20_000, () => other.member.raftStatus().hardState.term > 1e6);
  scenario.stop(source, other);
  scenario.start(other);
  await scenario.run(5000);
  scenario.start(source);
  await scenario.promote(source);
  await scenario.checkRecovered([source, other]);
});

test("with --join, a majority that was only cut off goes on, and both sides report two clusters", async () => {
  const scenario = new RecoveryScenario({ members: 3, join: "urls" });
  const [a, b, minority] = await scenario.founded();
  scenario.separate([minority], [a, b]);
  await scenario.recover(minority, [a, b]);
  await scenario.write(a);
  await scenario.write(minority);
  scenario.cluster.fabric.heal();
  const reportsSplit = (node) => node.member?.autoMembership().rivals.some(({ kind }) => kind === "split");
  await scenario.until("two clusters are reported", 30_000, () => reportsSplit(a) && reportsSplit(minority));
  await scenario.run(10_000);
  // It has taken writes that the recovered side lacks, so it keeps its data through a restart.
  scenario.stop(a, b);
  scenario.start(a, b);
  await scenario.until("the majority serves again", 30_000, () => a.serving && b.serving);
  expect(await scenario.write(a)).toBe(15);
  expect(await scenario.call(a, clusterService.memberList, {})).toMatchObject({ response: { members: { length: 3 } } });
});

test("the source goes on when a survivor that it has demoted leads the lost members", async () => {
  const scenario = new RecoveryScenario({ members: 5, join: "urls" });
  const [a, b, c, d, e] = await scenario.founded();
  scenario.promiseAll();
  scenario.stop(a, b, c);
  const { source: chosen } = await scenario.plan(d);
  const [source, other] = chosen.name === d.name ? [d, e] : [e, d];
  await scenario.apply(source, [a, b, c]);
  scenario.separate([source], [a, b, c]);
  // The heartbeats of the other wait in the network until the link heals.
  scenario.cluster.fabric.cut(source.machine.host, other.machine.host);
  scenario.start(a, b, c);
  await scenario.until("the old cluster has a leader", 20_000, () => other.member.leader !== 0n && source.serving);
  const { running } = source;
  [a, b, c].find(({ member }) => member?.isLeader)?.member.moveLeader(other.memberId, () => {});
  await scenario.until("the other leads", 5000, () => other.member.isLeader);
  await scenario.run(1000);
  scenario.stop(a, b, c);
  scenario.cluster.fabric.heal();
  await scenario.promote(source);
  await scenario.checkRecovered([source, other]);
  expect(source.running).toBe(running);
});
