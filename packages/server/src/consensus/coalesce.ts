/**
 * Removes the messages that another one to the same peer makes redundant. Raft responds to each append, although one sync
 * serves many, and it announces a commit index in an empty append, although one with entries may leave at the same time.
 * Nothing waits for this, and no message grows.
 */

import { createMessage, type Message, MessageType } from "@etcd-ts/raft";

/** Each peer's messages keep their order. */
export function coalesce(messages: readonly Message[]): readonly Message[] {
  if (messages.length < 2) return messages;
  const kept: Message[] = [];
  for (const message of messages) {
    let at = kept.length - 1;
    while (at >= 0 && kept[at]?.to !== message.to) at--;
    const both = at < 0 ? undefined : combined(kept[at] as Message, message);
    if (both === undefined) kept.push(message);
    else kept[at] = both;
  }
  return kept;
}

function combined(earlier: Message, later: Message): Message | undefined {
  if (earlier.type !== later.type || earlier.term !== later.term || earlier.reject || later.reject) return undefined;
  if (later.type === MessageType.appResp) return later.index >= earlier.index ? later : undefined;
  if (later.type !== MessageType.app || later.commit < earlier.commit) return undefined;
  if (later.index !== earlier.index + earlier.entries.length) return undefined;
  if (earlier.entries.length === 0) return later;
  return later.entries.length === 0 ? createMessage({ ...earlier, commit: later.commit }) : undefined;
}
