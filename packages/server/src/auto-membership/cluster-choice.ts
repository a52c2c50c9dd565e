/** Which of the clusters that respond is that of a process without an id. */

import { listsAt, listsUrl, sharesUrl } from "./addresses.js";
import { isFromToken, isStranger } from "./cluster-name.js";
import { type Contact, claimAt, idOf, type MemberStatus, tableOf } from "./messages.js";
import { isForcedApart } from "./witnesses.js";

export interface Seeker {
  readonly clusterName: string;
  /** These two are those of the files of a former member, if it holds any. */
  readonly formerClusterId: bigint | undefined;
  readonly forceId: string;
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
  const candidates = named.length > 0 ? named : members.filter((member) => hasOtherList(seeker, member, contacts));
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

/** Whether `--join` plainly means this member's cluster, although that runs with another list and so has another name. */
function hasOtherList(seeker: Seeker, member: MemberContact, contacts: readonly Contact[]): boolean {
  const { otherFounders, clusterName, hasListened } = seeker;
  const listed = foundersIn(seeker, member);
  if (!hasListened || isFromToken(clusterName) || isFromToken(member.clusterName) || !listed.includes(member.url))
    return false;
  if (2 * listed.length > otherFounders.length) return true;
  // The list names a whole cluster, and the machines by which that is to grow.
  const waiting = contacts.filter(({ kind }) => kind === "waiting").map(({ url }) => url);
  return (
    tableOf(member).every(({ peerUrls, isLearner }) => isLearner || sharesUrl(peerUrls, otherFounders)) &&
    otherFounders.every((url) => listed.includes(url) || waiting.includes(url))
  );
}

function foundersIn({ otherFounders }: Seeker, contact: Contact): readonly string[] {
  const claim = claimAt(contact);
  return claim === undefined ? [] : otherFounders.filter((url) => listsUrl(tableOf(claim), [url]));
}
