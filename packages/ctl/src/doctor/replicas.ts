/** The checks of replicas and `--max-learners`. A cluster without replicas whose members agree gets no result. */

import { formatMoment, nameOf, type ReportedMember, replicaLagSecondsMax } from "@etcd-ts/api";
import { humanBytes } from "@etcd-ts/cli";
import type { Measured } from "./condition.js";
import { gauge } from "./metric-values.js";
import { type CheckResult, result } from "./result.js";

export function checkReplicas(members: readonly ReportedMember[], all: readonly Measured[]): readonly CheckResult[] {
  const replicas = members.filter(({ probe }) => probe.view?.replica !== undefined);
  // The remedy is a restart, after which a member serves nothing until it has a leader.
  const hasLeader = members.some(({ probe: { view } }) => view !== undefined && view.leader !== "0");
  const limits = hasLeader ? checkLearnersMax(replicas.length, all) : [];
  return [...describeLags(replicas), ...all.flatMap(checkOwnQuota), ...limits];
}

/** A replica that lags too far or does not serve is a finding of the availability checks. */
function describeLags(replicas: readonly ReportedMember[]): readonly CheckResult[] {
  return replicas.flatMap((member) => {
    const { leader, replica, isQuarantined } = member.probe.view ?? {};
    if (replica === undefined || replica.shortage !== undefined || leader === "0" || isQuarantined) return [];
    const message = `${nameOf(member)} is a replica with a lag of ${formatMoment(replica.lagSeconds)}.`;
    return replica.lagSeconds > replicaLagSecondsMax ? [] : [result("replicas", "ok", message)];
  });
}

function checkOwnQuota({ member, metrics }: Measured): readonly CheckResult[] {
  const quota = gauge(metrics, "etcd_server_quota_backend_bytes") ?? 0;
  const used = gauge(metrics, "etcd_mvcc_db_total_size_in_use_in_bytes") ?? 0;
  if (member.probe.view?.replica === undefined || quota <= 0 || used < quota) return [];
  const sizes = `takes ${humanBytes(used)}, which is over its quota of ${humanBytes(quota)}`;
  const message = `The database of the replica ${nameOf(member)} ${sizes}. It keeps serving, and raises no alarm.`;
  const text = "Check that its disk is large enough, and give it the --quota-backend-bytes of the voters.";
  return [result("replicas", "warning", message, { text, commands: [] })];
}

function checkLearnersMax(replicaCount: number, all: readonly Measured[]): readonly CheckResult[] {
  const limits = all.map((each) => ({ name: nameOf(each.member), limit: learnersMaxOf(each) }));
  const known = limits.flatMap(({ limit }) => limit ?? []);
  const needed = replicaCount + 1;
  const text = `Give every member --max-learners=${Math.max(needed, ...known)}, and restart them one at a time.`;
  const warn = (message: string): readonly CheckResult[] => [
    result("learners", "warning", message, { text, commands: [] }),
  ];
  if (new Set(known).size > 1) {
    const values = limits.flatMap(({ name, limit }) => (limit === undefined ? [] : `${name} has ${limit}`)).join(", ");
    return warn(
      `The members differ in --max-learners, so they may disagree on whether a learner was added: ${values}.`,
    );
  }
  if (replicaCount === 0) return [];
  if (known.some((limit) => limit < needed)) {
    return warn(`--max-learners=${known[0]} leaves no room beside the replicas for the learner that replaces a voter.`);
  }
  const silent = limits.filter(({ limit }) => limit === undefined).map(({ name }) => name);
  const message = `These members do not report --max-learners, which should be at least ${needed}: ${silent.join(", ")}.`;
  return silent.length === 0 ? [] : [result("learners", "unknown", message)];
}

/** Go etcd and earlier releases show the value only if it is on their command line. */
function learnersMaxOf({ metrics, arguments: words }: Measured): number | undefined {
  const flag = [...words.join(" ").matchAll(/(?:^| )--?(?:experimental-)?max-learners[= ](\d+)/g)].at(-1)?.[1];
  return gauge(metrics, "etcd_ts_max_learners") ?? (flag === undefined ? undefined : Number(flag));
}
