/** Who belongs to the cluster, and who leads it. */

import type { ClusterState } from "@etcd-ts/api";
import { shellWord } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useConsole, useWords } from "../context.js";
import type { WithHeader } from "../gateway/api.js";
import { ActionDialog, textIn } from "../parts/action-dialog.js";
import { CopyButton } from "../parts/copy-button.js";
import { Dialog } from "../parts/dialog.js";
import { type ClusterMember, nameOf } from "./member-list.js";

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

/** How many voters may fail while writes go on. */
export function failuresBorne(voters: number): number {
  return Math.max(0, Math.ceil(voters / 2) - 1);
}

function votersIn({ members }: ClusterState): number {
  return members.filter(({ isLearner }) => !isLearner).length;
}

export function RemoveMember({ member, state, onClose }: MemberTaskProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const voters = votersIn(state) - (member.isLearner ? 0 : 1);
  return (
    <ActionDialog
      title={words.removeMember(nameOf(member))}
      confirm={words.remove}
      isDangerous
      act={async () => {
        await api.write("cluster/member/remove", { ID: member.id });
      }}
      onClose={onClose}
    >
      <p>{words.removeEffect}</p>
      <p>{words.votersThen(voters, failuresBorne(voters))}</p>
    </ActionDialog>
  );
}

interface WireMemberAdd extends WithHeader {
  readonly members?: readonly { readonly name?: string; readonly peerURLs?: readonly string[] }[];
}

/** Adds a member, then says how it is to be started. */
export function AddMember({ state, onClose }: Omit<MemberTaskProps, "member">): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const [command, setCommand] = useState<string>();
  if (command !== undefined) {
    return (
      <Dialog title={words.startMember} onClose={onClose}>
        <p>{words.startMemberHow}</p>
        <pre class="value-text wrapped">{command}</pre>
        <div class="actions">
          <CopyButton text={command} label={words.copy} />
          <button type="button" class="button" onClick={onClose}>
            {words.close}
          </button>
        </div>
      </Dialog>
    );
  }
  const add = async (form: FormData): Promise<void> => {
    const name = textIn(form, "name");
    const peerUrl = textIn(form, "url");
    const request = { peerURLs: [peerUrl], isLearner: form.get("learner") !== null };
    const { members = [] } = await api.write<WireMemberAdd>("cluster/member/add", request);
    setCommand(startCommand({ name, peerUrl }, members));
  };
  return (
    <ActionDialog
      title={words.addMember}
      confirm={words.addMember}
      act={add}
      onDone={() => undefined}
      onClose={onClose}
    >
      <p>{words.addEffect(state.members.length + 1)}</p>
      <label class="field">
        <span>{words.memberName}</span>
        <input name="name" class="mono" required pattern="[\w.\-]+" spellcheck={false} />
      </label>
      <label class="field">
        <span>{words.peerAddress}</span>
        <input name="url" type="url" class="mono" required placeholder="http://10.0.0.4:2380" spellcheck={false} />
      </label>
      <label class="tick">
        <input name="learner" type="checkbox" defaultChecked />
        {words.asLearner}
      </label>
    </ActionDialog>
  );
}

/** Members that have not started yet have no name: the new one is told by its address. */
export function startCommand(
  { name, peerUrl }: { readonly name: string; readonly peerUrl: string },
  members: NonNullable<WireMemberAdd["members"]>,
): string {
  const cluster = members.flatMap((member) => {
    const urls = member.peerURLs ?? [];
    const called = urls.includes(peerUrl) ? name : member.name;
    return called ? urls.map((url) => `${called}=${url}`) : [];
  });
  // etcd listens only at an IP address or at localhost.
  const listenUrl = peerUrl.replace(
    /^(https?:\/\/)(?!\[|(?:localhost|[\d.]+)(?:[:/]|$))[^:/]+/,
    (_, scheme) => `${scheme}0.0.0.0`,
  );
  return [
    `etcd --name ${shellWord(name)}`,
    `--initial-advertise-peer-urls ${shellWord(peerUrl)}`,
    `--listen-peer-urls ${shellWord(listenUrl)}`,
    "--initial-cluster-state existing",
    `--initial-cluster ${shellWord(cluster.join(","))}`,
  ].join(" \\\n  ");
}
