/**
 * Decides whether `--force-new-cluster` acts on a member with `--join`. After a forced start, the other members set their
 * data aside and rejoin. A flag that was left set by mistake would thus discard what they have committed without this member.
 */

import { assert } from "@etcd-ts/api";
import { shownUrl } from "@etcd-ts/cli";
import { hexId } from "../peers/identity.js";
import { replaceFile } from "../storage/backend/directory.js";
import { founderUrls, higherOrdinalUrls, listsUrl } from "./addresses.js";
import { isStranger } from "./cluster-name.js";
import { loggedClusterId } from "./member-files.js";
import { type Claim, type Contact, claimAt, type MemberStatus, tableOf } from "./messages.js";
import { advertisedUrls, type JoinParts, listenMs } from "./parts.js";
import { Poll } from "./poll.js";
import { votersIn } from "./witnesses.js";

/** This file is written when the flag acts, and when a member with the flag gets its id. A start without the flag deletes it. */
const markerName = "JOIN.forced";

export interface ForceFacts {
  readonly instance: string;
  readonly ownUrls: readonly string[];
  /** The marker exists. */
  readonly isLeftOver: boolean;
  readonly contacts: readonly Contact[];
}

/** Returns why the flag is ignored, or undefined if it acts. The cases are the rows of "A forced start" in docs/internals. */
export function objectionToForce({ instance, ownUrls, isLeftOver, contacts }: ForceFacts): string | undefined {
  const otherForcing = contacts.find((each) => each.kind === "starting" && (each.forcing ?? instance) !== instance);
  const others = contacts.filter(({ url }) => !ownUrls.includes(url));
  const areMostWaiting = 2 * others.filter(({ kind }) => kind === "waiting").length > others.length;
  if (hasQuorum(claimsIn(contacts), ownUrls))
    return "enough members for a quorum are running; remove the flag, or stop them first to discard their data";
  if (otherForcing !== undefined)
    return `the member at ${shownUrl(otherForcing.url)} is starting with it too; give it to one member only`;
  if (isLeftOver && !areMostWaiting)
    return `it is left over from an earlier start; remove it, or delete ${markerName} in the data directory to force a new cluster again`;
  return undefined;
}

/** Asks the other members, and logs a warning if the flag is ignored. Resolves with whether it acts. Rejects with `DiskError`. */
export async function decideOnForce(parts: JoinParts): Promise<boolean> {
  const { env, config, join, size, callers, instance } = parts;
  const isLeftOver = await env.disk.exists(`${config.dataDir}/${markerName}`);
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
  const reason = objectionToForce({ instance, ownUrls, isLeftOver, contacts });
  if (reason === undefined) return true;
  const members = [...new Set(running().map(({ name }) => name))];
  env.logger.log("warn", `automatic membership: ignoring --force-new-cluster, because ${reason}`, { members });
  return false;
}

/** Keeps the flag from acting at the next start. Rejects with `DiskError`. */
export function markForceSpent({ env, config }: JoinParts): Promise<void> {
  assert(config.forceNewCluster, "the marker is written only at a start with the flag");
  return replaceFile(env.disk, config.dataDir, markerName, "--force-new-cluster is ignored while this file exists\n");
}

/** Lets the flag act again. Rejects with `DiskError`. */
export async function clearForceSpent({ env, config }: JoinParts): Promise<void> {
  assert(!config.forceNewCluster, "the marker is deleted only at a start without the flag");
  const path = `${config.dataDir}/${markerName}`;
  if (!(await env.disk.exists(path))) return;
  await env.disk.remove(path);
  await env.disk.syncDirectory(config.dataDir);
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
