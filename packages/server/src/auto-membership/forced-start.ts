/**
 * `--force-new-cluster` beside `--join`. The members that a forced start removes give up their data and rejoin, so a
 * flag that was left set would discard whatever they have committed without this member.
 */

import { shownUrl } from "@etcd-ts/cli/internal";
import type { Member as ClusterMember } from "@etcd-ts/store";
import { hexId } from "../peers/identity.js";
import { replaceFile } from "../storage/backend/directory.js";
import { founderUrls, higherOrdinalUrls, listsUrl } from "./addresses.js";
import { isStranger } from "./cluster-name.js";
import { loggedClusterId } from "./member-files.js";
import { type Claim, type Contact, claimAt, tableOf } from "./messages.js";
import { advertisedUrls, type JoinParts, listenMs } from "./parts.js";
import { Poll } from "./poll.js";

/** It exists while the flag has been set at every start since the one at which it acted, or the member got its id. */
const markerName = "JOIN.forced";

export interface ForcedStart {
  readonly instance: string;
  readonly ownUrls: readonly string[];
  /** The flag has been left set since it had its effect. */
  readonly isLeftOver: boolean;
  readonly contacts: readonly Contact[];
}

/** Why the flag must not act; undefined when it may. */
export function objectionToForce({ instance, ownUrls, isLeftOver, contacts }: ForcedStart): string | undefined {
  const claims = claimsIn(contacts);
  if (claims.some((witness) => hasQuorum(witness, claims, ownUrls))) {
    return "enough members for a quorum are running; remove the flag, or stop them first to discard their data";
  }
  const other = contacts.find((each) => each.kind === "starting" && (each.forcing ?? instance) !== instance);
  if (other !== undefined)
    return `the member at ${shownUrl(other.url)} is starting with it too; give it to one member only`;
  const others = contacts.filter(({ url }) => !ownUrls.includes(url));
  const emptyCount = others.filter(({ kind }) => kind === "waiting").length;
  if (!isLeftOver || emptyCount > others.length - emptyCount) return undefined;
  return `it is left over from an earlier start; remove it, or delete ${markerName} in the data directory to force a new cluster again`;
}

/** Asks the others whether the flag, which is set, may act. Rejects with `DiskError`. */
export async function isForceNeeded(parts: JoinParts): Promise<boolean> {
  const { env, config, join, size, callers, instance } = parts;
  const isLeftOver = await env.disk.exists(`${config.dataDir}/${markerName}`);
  const ownUrls = advertisedUrls(parts);
  const own = { clusterName: parts.clusterName, clusterId: await loggedClusterId(env, config) };
  const poll = new Poll(parts, () => ({}));
  // A process that is about to force a cluster does not give its cluster id yet, so it may be no stranger.
  const related = (): readonly Contact[] =>
    poll.contacts.map((each) =>
      isStranger(own, each) && !(each.kind === "starting" && each.forcing !== undefined)
        ? { kind: "silent", url: each.url, error: "it has another cluster name" }
        : each,
    );
  const urls = (): readonly string[] => [
    ...founderUrls(join.target, size.value),
    ...callers.urls,
    ...claimsIn(related()).flatMap((claim) => tableOf(claim).flatMap(({ peerUrls }) => peerUrls)),
  ];
  const higher = higherOrdinalUrls(join.target, size.value);
  const objection = (contacts: readonly Contact[], isLeftOver: boolean): string | undefined =>
    objectionToForce({ instance, ownUrls, isLeftOver, contacts });
  // Another member that has the flag has to see this one too, so only a quorum ends the listening early.
  const hasQuorumAlready = (): boolean =>
    objection(
      related().filter(({ kind }) => kind === "member"),
      false,
    ) !== undefined;
  await poll.gather(() => [...urls(), ...higher], listenMs(parts), hasQuorumAlready);
  // Most of the higher ordinals have never existed.
  const reason = objection(
    related().filter(({ kind, url }) => kind !== "silent" || urls().includes(url)),
    isLeftOver,
  );
  if (reason === undefined) return true;
  const members = related().flatMap((contact) => (contact.kind === "member" ? contact.name : []));
  const message = `automatic membership: ignoring --force-new-cluster, because ${reason}`;
  env.logger.log("warn", message, { members: [...new Set(members)] });
  return false;
}

/** The flag is set, and has had its effect or is not needed for this id. Rejects with `DiskError`. */
export function markForceSpent({ env, config }: JoinParts): Promise<void> {
  return replaceFile(env.disk, config.dataDir, markerName, "--force-new-cluster is ignored while this file exists\n");
}

/** Is called at a start without the flag. Rejects with `DiskError`. */
export async function clearForceSpent({ env: { disk }, config: { dataDir } }: JoinParts): Promise<void> {
  if (!(await disk.exists(`${dataDir}/${markerName}`))) return;
  await disk.remove(`${dataDir}/${markerName}`);
  await disk.syncDirectory(dataDir);
}

/** The claims of the members that run, or are about to. */
function claimsIn(contacts: readonly Contact[]): readonly Claim[] {
  return contacts.flatMap((contact) => claimAt(contact) ?? []).filter(({ isHeld }) => isHeld !== true);
}

/** Whether this process and the intact members that respond are a majority of the voters that `witness` knows. */
function hasQuorum(witness: Claim, claims: readonly Claim[], ownUrls: readonly string[]): boolean {
  const intact = claims.filter(({ clusterId, isQuarantined }) => clusterId === witness.clusterId && !isQuarantined);
  const voters = tableOf(witness).filter(({ isLearner }) => !isLearner);
  const responds = (voter: ClusterMember): boolean => intact.some(({ id }) => id === hexId(voter.id));
  const count = voters.filter(responds).length;
  const isVoter = listsUrl(
    voters.filter((voter) => !responds(voter)),
    ownUrls,
  );
  return count > 0 && count + Number(isVoter) > voters.length / 2;
}
