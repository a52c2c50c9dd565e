/** The check of `--leader-priority`. It gives no result while no voter is known to rank above the leader. */

import { etcdctlFor, formatId, leaderOf, nameOf, type RemedyContext, type ReportedMember } from "@etcd-ts/api";
import { type CheckResult, result } from "./result.js";

export function checkPreferredLeader(context: RemedyContext): readonly CheckResult[] {
  const { state } = context;
  const leader = state.members.find(({ id }) => id === leaderOf(state));
  if (leader?.probe.kind !== "responded") return [];
  const { preference } = leader.probe.view ?? {};
  return state.members.flatMap((member) => {
    const reason = preference?.reasons[member.id];
    if (member.isLearner || (reason === undefined && priorityOf(member) <= priorityOf(leader))) return [];
    const fact = `${nameOf(member)} has a higher --leader-priority than the leader ${nameOf(leader)}`;
    const commands = [etcdctlFor(context, [leader], `move-leader ${formatId(member.id)}`)];
    if (preference === undefined) {
      const message = `${fact}, which runs Go etcd or an earlier release and does not hand over by itself.`;
      return result("leader", "warning", message, { text: "Move the leader:", commands });
    }
    if (preference.isHeld) {
      return result(
        "leader",
        "ok",
        `${fact}. An operator has moved the leader, which suspends priorities for ten minutes.`,
      );
    }
    if (reason === undefined) {
      return result("leader", "ok", `${fact}, and can take over once it has been healthy for ten election timeouts.`);
    }
    const text =
      "Remove the cause (docs/incidents/leader.md). The leader then hands over by itself. Only once the member works well again, you can hand over at once:";
    return result("leader", "warning", `${fact}, but does not lead, because ${reason}.`, { text, commands });
  });
}

function priorityOf({ probe }: ReportedMember): number {
  return probe.view?.preference?.priority ?? 0;
}
