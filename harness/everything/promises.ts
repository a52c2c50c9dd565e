/** What must hold of the site once a round's faults have ended. Each check throws what is wrong. */

import assert from "node:assert/strict";
import { findRestorePoint, listBackups, Repository, verifyBackups } from "@etcd-ts/backup";
import type { Etcd } from "@etcd-ts/client";
import { keysOf, restoredStateOf } from "../backups/state.js";
import { until } from "../cluster/cluster.js";
import { readExposition } from "../measurement/exposition.js";
import { loadPrefix, type Programs } from "./programs.js";
import type { Machine, Site } from "./site.js";

/** Only ends a run that hangs. */
export const patienceMs = 180_000;

interface Diagnosis {
  readonly members: readonly { readonly name: string; readonly isLearner: boolean }[];
  readonly checks: readonly { readonly check: string; readonly severity: string; readonly message: string }[];
}

/** Warnings that describe the machine that runs the soak, or its short-lived certificates. */
const unrelatedChecks: readonly string[] = ["disk", "certificates"];

/** What `doctor` complains of, or what differs from the configured members. */
export async function complaints(site: Site): Promise<string[]> {
  const { output } = await site.etcdctl("ours", ["doctor", "--write-out=json"]);
  if (!output.startsWith("{")) return [output];
  const { members, checks } = JSON.parse(output) as Diagnosis;
  const found = checks
    .filter(({ check, severity }) => ["warning", "critical"].includes(severity) && !unrelatedChecks.includes(check))
    .map(({ check, message }) => `${check}: ${message}`);
  const voters = members.flatMap(({ name, isLearner }) => (isLearner ? [] : name)).sort();
  return voters.join() === site.members.map(({ name }) => name).join() ? found : [...found, `the voters are ${voters}`];
}

async function isReady({ metricsUrl }: Machine): Promise<boolean> {
  const response = await fetch(`${metricsUrl}/readyz`, { signal: AbortSignal.timeout(5000) }).catch(() => undefined);
  await response?.body?.cancel();
  return response?.status === 200;
}

/** Waits until `find` finds nothing, and otherwise throws what it found last. */
async function untilNone(what: string, find: () => Promise<readonly string[]>): Promise<void> {
  let found: readonly string[] = [];
  await until(what, patienceMs, async () => {
    found = await find().catch((error: unknown) => [String(error)]);
    return found.length === 0 ? true : undefined;
  }).catch((error: Error) => assert.fail(`${error.message}: ${found.join("; ")}`));
}

export function becomesReady(machine: Machine): Promise<void> {
  return untilNone("readiness", async () => ((await isReady(machine)) ? [] : [`${machine.name} is not ready`]));
}

/** The cluster becomes whole by itself. */
export function becomesWhole(site: Site): Promise<void> {
  return untilNone("whole cluster", async () => {
    const ready = await Promise.all(site.members.map(isReady));
    const unready = site.members.filter((_, at) => !ready[at]).map(({ name }) => `${name} is not ready`);
    return unready.length > 0 ? unready : complaints(site);
  });
}

/**
 * There is one cluster, and each member has every acknowledged write and the right bytes. A member may find its damage only
 * now, and is then read again after its repair.
 */
export async function membersAgree(site: Site, clients: ReadonlyMap<Machine, Etcd>, programs: Programs): Promise<void> {
  const wrong: string[] = [];
  const clusters = new Set<bigint>();
  for (const machine of site.members) {
    const { client } = clients.get(machine) as Etcd;
    await untilNone(`response of ${machine.name}`, async () => {
      wrong.push(...(await programs.load.check(client)).map((text) => `${machine.name}: ${text}`));
      for (const [key, value] of programs.constants) {
        const { kvs, header } = await client.kv.get(key);
        clusters.add(header.clusterId);
        if (!value.equals(kvs[0]?.value ?? Buffer.of())) wrong.push(`${machine.name} has a wrong value of ${key}`);
      }
      return [];
    });
  }
  assert.deepEqual(wrong.slice(0, 5), []);
  assert.equal(clusters.size, 1, "the members belong to several clusters");
}

/** Every long-running call gets its work done again, and none has seen anything wrong. */
export async function programsGoOn(programs: Programs, root: Etcd): Promise<void> {
  const before = new Map(programs.progress);
  await untilNone("progress", async () =>
    programs.wrong.length > 0
      ? []
      : [...before].flatMap(([name, count]) => (programs.progress.get(name) === count ? name : [])),
  );
  assert.deepEqual([...programs.wrong, ...(await programs.check(root))].slice(0, 5), []);
}

/** Waits until a member reports that the backup has the current revision, and returns that revision. */
async function backupCatchesUp(site: Site, root: Etcd): Promise<number> {
  const { revision } = (await root.client.kv.get("/")).header;
  await untilNone("current backup", async () => {
    const all = await Promise.all(site.members.map(({ metricsUrl }) => readExposition(`${metricsUrl}/metrics`)));
    const reported = Math.max(...all.map((metrics) => metrics.value("etcd_ts_backup_revision")));
    return reported >= revision ? [] : [`it has revision ${reported} of ${revision}`];
  });
  return revision;
}

/**
 * The reported revision and a random one that the store offers restore to what the cluster had then. A restore finds
 * the reported one without being told the history.
 */
export async function backupsRestore(site: Site, root: Etcd, draw: (count: number) => number): Promise<void> {
  const reported = await backupCatchesUp(site, root);
  return Repository.use(site.backupUrl, { identityFile: site.file("identity") }, async (backups) => {
    const histories = await listBackups(backups);
    assert.ok(histories.length <= 1, `one cluster has ${histories.length} backup histories`);
    const ranges = histories.flatMap(({ id, ranges }) => ranges.map((range) => ({ ...range, history: id })));
    const drawn = ranges[draw(ranges.length)] ?? assert.fail("the store offers nothing");
    const points = [
      { history: undefined, revision: reported },
      { history: drawn.history, revision: drawn.firstRevision + draw(drawn.lastRevision - drawn.firstRevision + 1) },
    ];
    const isLoad = (text: string): boolean => text.startsWith(loadPrefix) || text.startsWith("/app/constant/");
    // These keys are written once, so their present state shows every earlier one.
    const present = (await keysOf(root.client)).keys.filter(isLoad);
    for (const { history, revision } of points) {
      const { keys } = await restoredStateOf(await findRestorePoint(backups, revision, { history }));
      const expected = present.filter((text) => Number(text.split(" ").at(-3)) <= revision);
      assert.ok(keys.filter(isLoad).join("\n") === expected.join("\n"), `revision ${revision} restores to other keys`);
    }
    const problems = (await verifyBackups(backups)).flatMap((history) => history.problems);
    assert.deepEqual(problems, []);
  });
}
