/** Adds a member, and then says how to start it. */

import type { ClusterState } from "@etcd-ts/api";
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useConsole, useWords } from "../context.js";
import { notDone } from "../gateway/write-error.js";
import { ActionDialog, textIn } from "../parts/action-dialog.js";
import { CopyButton } from "../parts/copy-button.js";
import { Dialog } from "../parts/dialog.js";
import { readMember, servesTls, type WireMembers } from "./member-list.js";
import { isMemberUrl, quorumAfter, startCommand, usualClientUrl } from "./membership.js";

export interface AddMemberProps {
  readonly state: ClusterState;
  readonly onClose: () => void;
}

/** By member id. The cluster learns a member's name only when it starts, so this tab remembers those that it has given. */
const givenNames = new Map<string, string>();

export function AddMember({ state, onClose }: AddMemberProps): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const [command, setCommand] = useState<string>();
  const [isLearner, setLearner] = useState(true);
  const [peerUrl, setPeerUrl] = useState("");
  // The member list includes the new member before the response arrives.
  const [quorum] = useState(quorumAfter(state, { kind: "addVoter" }));
  if (command !== undefined) return <StartMember command={command} onClose={onClose} />;
  const usualUrl = usualClientUrl(peerUrl, { usesTls: servesTls(state) });
  const add = async (form: FormData): Promise<void> => {
    const name = textIn(form, "name");
    const clientUrl = textIn(form, "clientUrl") || usualUrl;
    const { members } = state;
    const urls = members.flatMap((member) => [...member.peerUrls, ...member.clientUrls]);
    if (members.some((member) => (member.name || givenNames.get(member.id)) === name))
      throw notDone(words.nameTaken(name));
    if (!isMemberUrl(peerUrl) || !isMemberUrl(clientUrl)) throw notDone(words.badMemberUrl);
    if ([peerUrl, ...urls].includes(clientUrl)) throw notDone(words.urlTaken(clientUrl));
    type WireAdded = WireMembers & { readonly member?: { readonly ID?: string } };
    const added = await api.write<WireAdded>("cluster/member/add", { peerURLs: [peerUrl], isLearner });
    const id = added.member?.ID ?? "0";
    givenNames.set(id, name);
    setCommand(startCommand({ id, name, peerUrl, clientUrl }, (added.members ?? []).map(readMember)));
  };
  const loss = !isLearner && quorum.isLost ? words.addLosesQuorum : undefined;
  return (
    <ActionDialog
      title={words.addMember}
      confirm={words.addMember}
      act={add}
      onDone={() => undefined}
      {...{ loss, onClose }}
    >
      <p>
        {isLearner
          ? words.addLearnerEffect
          : `${words.addVoterEffect} ${words.votersThen(quorum.voters, quorum.failuresTolerated)}`}
      </p>
      <label class="field">
        <span>{words.memberName}</span>
        <input name="name" class="mono" required pattern="[\w.\-]+" spellcheck={false} />
      </label>
      <label class="field">
        <span>{words.peerAddress}</span>
        <input
          type="url"
          class="mono"
          required
          placeholder="http://10.0.0.4:2380"
          onInput={({ currentTarget }) => setPeerUrl(currentTarget.value)}
        />
      </label>
      <label class="field">
        <span>{words.clientAddress}</span>
        <input name="clientUrl" type="url" class="mono" placeholder={usualUrl} />
      </label>
      <label class="tick">
        <input type="checkbox" checked={isLearner} onChange={() => setLearner(!isLearner)} />
        {words.asLearner}
      </label>
    </ActionDialog>
  );
}

function StartMember({ command, onClose }: { readonly command: string; readonly onClose: () => void }): JSX.Element {
  const words = useWords();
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
