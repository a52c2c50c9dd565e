/** Decides which of the clusters that respond is that of a process without an id. */

import { listsAt, listsUrl } from "./addresses.js";
import { isFromToken, isStranger } from "./cluster-name.js";
import { type Contact, claimAt, idOf, type MemberStatus, tableOf } from "./messages.js";
import { isForcedApart } from "./witnesses.js";

export interface Seeker {
  readonly clusterName: string;
  /** The cluster of the files of a former member, if it holds any. */
  readonly formerClusterId: bigint | undefined;
  /** The force id of those files, or of the peer that has shown them to be obsolete. */
  readonly forceId: string;
  readonly founderCount: number;
  /** The founders' URLs without its own. */
  readonly otherFounders: readonly string[];
  /** Every running member of a cluster with its name has had the time to call. */
  readonly hasListened: boolean;
}

export type MemberContact = MemberStatus & Contact;

/** The responding members of the one cluster to which it applies. Of several, that is the one with the most founders. */
export function chooseCluster(seeker: Seeker, contacts: readonly Contact[]): readonly MemberContact[] {
  const members = contacts.filter((contact) => contact.kind === "member");
  const isFormer = (member: MemberContact): boolean =>
    idOf(member.clusterId) === seeker.formerClusterId && !isForcedApart(seeker, member);
  const named = members.filter((member) => !isStranger(seeker, member) || isFormer(member));
  const candidates = named.length > 0 ? named : members.filter((member) => hasOtherList(seeker, member));
  const [best] = candidates.toSorted(
    (a, b) =>
      foundersIn(seeker, b).length - foundersIn(seeker, a).length ||
      Number(b.hasLeader) - Number(a.hasLeader) ||
      tableOf(b).length - tableOf(a).length,
  );
  if (best === undefined) return [];
  const listEachOther = (member: MemberContact): boolean =>
    listsAt(tableOf(best), idOf(member.id), member.url) && listsAt(tableOf(member), idOf(best.id), best.url);
  return members.filter(
    (member) => member.clusterId === best.clusterId && (!isForcedApart(best, member) || listEachOther(member)),
  );
}

/** Whether a process has nothing to do with this founding. One reused address is no reason to wait. */
export function isUnrelated(seeker: Seeker, contact: Contact): boolean {
  return isStranger(seeker, contact) && foundersIn(seeker, contact).length === 0;
}

/**
 * Whether this member's cluster has most of the founders, although it runs with another list and so has another name.
 * The files of a former member say which cluster is meant.
 */
function hasOtherList(seeker: Seeker, member: MemberContact): boolean {
  const { founderCount, formerClusterId, clusterName, hasListened } = seeker;
  if (!hasListened || formerClusterId !== undefined || [clusterName, member.clusterName].some(isFromToken))
    return false;
  const listed = foundersIn(seeker, member);
  return listed.includes(member.url) && 2 * listed.length > founderCount;
}

function foundersIn({ otherFounders }: Seeker, contact: Contact): readonly string[] {
  const claim = claimAt(contact);
  return claim === undefined ? [] : otherFounders.filter((url) => listsUrl(tableOf(claim), [url]));
}
