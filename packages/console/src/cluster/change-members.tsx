/** Who belongs to the cluster, and who leads it. */

import type { ClusterState } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useConsole, useWords } from "../context.js";
import { ActionDialog } from "../parts/action-dialog.js";
import { type ClusterMember, nameOf } from "./member-list.js";
import { quorumAfter } from "./membership.js";

export interface MemberTaskProps {
  readonly member: ClusterMember;
  readonly state: ClusterState;
  readonly onClose: () => void;
}

export function MoveLeader({ member, onClose }: MemberTaskProps): JSX.Element {
  const words = useWords();
  const { api, session } = useConsole();
  return (
    <ActionDialog
      title={words.makeLeader}
      confirm={words.makeLeader}
      act={async () => {
        await api.write("maintenance/transfer-leadership", { targetID: member.id });
        await session.refresh();
      }}
      onClose={onClose}
    >
      <p>{words.makeLeaderEffect(nameOf(member))}</p>
    </ActionDialog>
  );
}

export function PromoteLearner({ member, onClose }: MemberTaskProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  return (
    <ActionDialog
      title={words.promote}
      confirm={words.promote}
      act={async () => {
        await api.write("cluster/member/promote", { ID: member.id });
      }}
      onClose={onClose}
    >
      <p>{words.promoteEffect(nameOf(member))}</p>
    </ActionDialog>
  );
}

export function RemoveMember({ member, state, onClose }: MemberTaskProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const { voters, failuresTolerated, isLost } = quorumAfter(state, { kind: "remove", id: member.id });
  const losses = [
    ...(isLost ? [words.removeLosesQuorum] : []),
    ...(member.id === state.servedBy ? [state.isProxied ? words.removeProxiedMember : words.removeServingMember] : []),
  ];
  return (
    <ActionDialog
      title={words.removeMember(nameOf(member))}
      confirm={words.remove}
      loss={losses.join(" ") || undefined}
      isDangerous
      act={async () => {
        await api.write("cluster/member/remove", { ID: member.id });
      }}
      onClose={onClose}
    >
      <p>{words.removeEffect}</p>
      <p>{words.votersThen(voters, failuresTolerated)}</p>
    </ActionDialog>
  );
}
