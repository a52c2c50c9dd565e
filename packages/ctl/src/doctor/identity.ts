/** Signs of two clusters in what doctor has seen itself, and the risk of a second founding. */

import { type ClusterState, diagnosisWords, formatId, formerLearners, nameOfId, viewsIn } from "@etcd-ts/api";
import type { EndpointProbe } from "./endpoint-probe.js";
import { gauge } from "./metric-values.js";
import { type CheckResult, result } from "./result.js";
import type { Survey } from "./survey.js";

type Responder = EndpointProbe & { readonly view: NonNullable<EndpointProbe["view"]> };

export function checkIdentity(survey: Survey): readonly CheckResult[] {
  const { leaveNeighbour, chooseCluster } = diagnosisWords.steps;
  const { state, discovered } = survey;
  const hasOtherCluster = discovered.some(({ clusterId = state.clusterId }) => clusterId !== state.clusterId);
  const steps = (hasOtherCluster ? [leaveNeighbour, chooseCluster] : [chooseCluster]).map((text) => ({
    text,
    commands: [],
  }));
  const signs = [...new Set(signsIn(survey))].map((sign) => result("identity", "critical", sign, ...steps));
  return [...signs, ...checkMoves(state)];
}

function signsIn({ state, given, discovered }: Survey): readonly string[] {
  const responding = (probes: readonly EndpointProbe[]): readonly Responder[] =>
    probes.filter((probe): probe is Responder => probe.view !== undefined);
  const isListed = ({ view, clusterId = state.clusterId }: Responder): boolean =>
    clusterId === state.clusterId && state.members.some(({ id }) => id === view.id);
  // The check `endpoints` reports the strangers among the given endpoints, and `replicas` the former learners.
  const strangers = responding(discovered).filter(
    (probe) => !isListed(probe) && !formerLearners(state).some(({ id }) => id === probe.view.id),
  );
  const members = responding([...given, ...discovered]).filter(isListed);
  return [
    ...strangers.map(
      ({ endpoint, view }) =>
        `${endpoint} is the URL of a member, but ${formatId(view.id)} responds there, which does not belong to this cluster. Clients that use it see different data.`,
    ),
    ...members.flatMap((one, index) =>
      members.slice(index + 1).flatMap((other) => conflictOf(state, one, other) ?? []),
    ),
  ];
}

function conflictOf(state: ClusterState, one: Responder, other: Responder): string | undefined {
  if (one.view.id === other.view.id) {
    const message = `Two processes run as ${nameOfId(state, one.view.id)}, at ${one.endpoint} and ${other.endpoint}. Each can vote, so acknowledged writes can be lost.`;
    return areTwoProcesses(one, other) ? message : undefined;
  }
  const leaders = [one.view.leader, other.view.leader];
  if (leaders.includes("0") || leaders[0] === leaders[1]) return undefined;
  // A deposed leader may not know yet, but it has an earlier term, and it knows its successor as a member.
  if (one.view.term !== other.view.term && !leadsWithout(one, other) && !leadsWithout(other, one)) return undefined;
  const names = leaders.map((id) => nameOfId(state, id)).sort();
  return `${names.join(" and ")} both lead, so there are two clusters with one ID. Clients that use both see different data.`;
}

function areTwoProcesses(one: Responder, other: Responder): boolean {
  const [first, second] = [one, other].map(({ metrics }) => gauge(metrics, "process_start_time_seconds"));
  if (first !== undefined && second !== undefined && Math.abs(first - second) > 1) return true;
  return one.arguments !== undefined && other.arguments !== undefined && `${one.arguments}` !== `${other.arguments}`;
}

function leadsWithout({ view, members }: Responder, other: Responder): boolean {
  return view.leader === view.id && members?.every(({ id }) => id !== other.view.leader) === true;
}

function checkMoves(state: ClusterState): readonly CheckResult[] {
  const names = viewsIn(state).flatMap(({ id, autoMembership }) =>
    autoMembership?.isMoving ? nameOfId(state, id) : [],
  );
  if (names.length === 0) return [];
  const message = `The member list still has an old peer URL for ${names.join(", ")}.`;
  const text =
    'Keep --unsafe-rejoin until the list changes. If it does not, run the "etcdctl member update" command that one of them logs.';
  return [result("identity", "warning", message, { text, commands: [] })];
}
