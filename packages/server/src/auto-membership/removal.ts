/** Finding out that one's id has been removed, without relying on Raft's connections. */

import { hexId } from "../peers/identity.js";
import { founderUrls } from "./addresses.js";
import type { RemovedRecord } from "./join-record.js";
import type { JoinParts, RunningMember } from "./parts.js";

export function removedRecord({ member }: Pick<RunningMember, "member">): RemovedRecord {
  const contacts = member.membership.members().flatMap(({ peerUrls }) => peerUrls);
  return { kind: "removed", id: hexId(member.memberId), contacts };
}

/** Whether a founder, or a member that it knew, has applied its removal. */
export async function isRemovalConfirmed(parts: JoinParts, { id, contacts }: RemovedRecord): Promise<boolean> {
  const urls = new Set([...founderUrls(parts.join.target, parts.size.value), ...contacts]);
  const responses = await Promise.all([...urls].map((url) => parts.exchange.request(url, { subjectId: id })));
  return responses.some((response) => response.kind === "member" && response.isSubjectRemoved);
}
