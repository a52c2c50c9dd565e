/** Asks the other members whether `--force-new-cluster` may act on a member with `--join`. They would set their data aside. */

import { decideOnForce, type ForceFacts, wasForceSet } from "../bootstrap/force-rules.js";
import { hexId } from "../peers/identity.js";
import { founderUrls, higherOrdinalUrls, listsUrl } from "./addresses.js";
import { isStranger } from "./cluster-name.js";
import { loggedClusterId } from "./member-files.js";
import { type Claim, type Contact, claimAt, type MemberStatus, tableOf } from "./messages.js";
import { advertisedUrls, type JoinParts, listenMs } from "./parts.js";
import { Poll } from "./poll.js";
import { votersIn } from "./witnesses.js";

export interface ForceSurvey {
  readonly instance: string;
  readonly ownUrls: readonly string[];
  /** The flag has stayed set since an earlier start. */
  readonly wasSet: boolean;
  readonly contacts: readonly Contact[];
}

export function forceFactsOf({ instance, ownUrls, wasSet, contacts }: ForceSurvey): ForceFacts {
  const otherForcing = contacts.find((each) => each.kind === "starting" && (each.forcing ?? instance) !== instance);
  const others = contacts.filter(({ url }) => !ownUrls.includes(url));
  // Members that wait to join have lost their data, so no quorum can return.
  const areMostWaiting = 2 * others.filter(({ kind }) => kind === "waiting").length > others.length;
  return {
    hasQuorum: hasQuorum(claimsIn(contacts), ownUrls),
    otherForcingUrl: otherForcing?.url,
    isLeftOver: wasSet && !areMostWaiting,
  };
}

/** Resolves with whether the flag acts. Rejects with `DiskError`. */
export async function confirmForce(parts: JoinParts): Promise<boolean> {
  const { env, config, join, size, callers, instance } = parts;
  const wasSet = await wasForceSet(env.disk, config);
  const ownUrls = advertisedUrls(parts);
  const own = { clusterName: parts.clusterName, clusterId: await loggedClusterId(env, config) };
  const poll = new Poll(parts, () => ({}));
  // Strangers count as silent. A process that is starting with the flag has not told its cluster id, so it may be of this cluster.
  const related = (): readonly Contact[] =>
    poll.contacts.map((each) =>
      isStranger(own, each) && !(each.kind === "starting" && each.forcing !== undefined)
        ? { kind: "silent", url: each.url, error: "it has another cluster name" }
        : each,
    );
  const running = (): readonly MemberStatus[] => related().filter((each) => each.kind === "member");
  const urls = (): readonly string[] => [
    ...founderUrls(join.target, size.value),
    ...callers.urls,
    ...claimsIn(related()).flatMap((claim) => tableOf(claim).flatMap(({ peerUrls }) => peerUrls)),
  ];
  const allUrls = (): readonly string[] => [...urls(), ...higherOrdinalUrls(join.target, size.value)];
  // Another member with the flag needs the time to see this one too, so only a running quorum ends the wait early.
  await poll.gather(allUrls, listenMs(parts), () => hasQuorum(running(), ownUrls));
  // The silence of a higher ordinal does not count, because most of those have never existed.
  const contacts = related().filter(({ kind, url }) => kind !== "silent" || urls().includes(url));
  const members = [...new Set(running().map(({ name }) => name))];
  return decideOnForce(env.logger, forceFactsOf({ instance, ownUrls, wasSet, contacts }), members);
}

/** The claims of the members that run, or are about to. */
function claimsIn(contacts: readonly Contact[]): readonly Claim[] {
  return contacts.flatMap((contact) => claimAt(contact) ?? []).filter(({ isHeld }) => isHeld !== true);
}

/** Whether this member and the intact members that respond are a majority of the voters in any of their tables. */
function hasQuorum(claims: readonly Claim[], ownUrls: readonly string[]): boolean {
  return claims.some((claim) => {
    const intact = claims.filter(({ clusterId, isQuarantined }) => clusterId === claim.clusterId && !isQuarantined);
    const voters = votersIn(tableOf(claim));
    const missing = voters.filter((voter) => !intact.some(({ id }) => id === hexId(voter.id)));
    const count = voters.length - missing.length;
    return count > 0 && count + Number(listsUrl(missing, ownUrls)) > voters.length / 2;
  });
}
