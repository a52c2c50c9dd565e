/** The members whose join token or cluster name is not this member's, for `doctor`. The member does not act on this. */

import type { JoinMismatch } from "@etcd-ts/api/internal";
import { sharesUrl } from "./addresses.js";
import { otherJoinToken } from "./exchange.js";
import { type Contact, idOf } from "./messages.js";
import type { OwnIdentity } from "./own-identity.js";

export function mismatchesOf(own: OwnIdentity, contacts: readonly Contact[]): readonly JoinMismatch[] {
  return own.members.flatMap(({ id, peerUrls }) => {
    const setting = contacts
      .filter(({ url }) => id !== own.id && sharesUrl(peerUrls, [url]))
      .map((contact) => differingSetting(own, id, contact))
      .find((each) => each !== undefined);
    return setting === undefined ? [] : [{ memberId: String(id), setting }];
  });
}

/** A member without `--join` has neither setting, and release 1.0.0 sends no name. */
function differingSetting(own: OwnIdentity, id: bigint, contact: Contact): JoinMismatch["setting"] | undefined {
  if (contact.kind === "silent") return contact.error === otherJoinToken ? "join-token" : undefined;
  const isMember = contact.kind === "member" && idOf(contact.id) === id && idOf(contact.clusterId) === own.clusterId;
  return isMember && (contact.clusterName ?? own.clusterName) !== own.clusterName ? "cluster-name" : undefined;
}
