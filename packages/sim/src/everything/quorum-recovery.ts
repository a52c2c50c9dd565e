/** `etcdctl recover` in a run with everything on: what the operator does, and the state with which the cluster must go on. */

import { EntryType, noLimit } from "@etcd-ts/raft";
import type { EnteredMember } from "@etcd-ts/server/internal";
import type { Node } from "../cluster.js";
import { deadlines } from "./guarantees.js";
import type { Site } from "./site.js";
import type { Timeline, TimelineStart } from "./timeline.js";

const retryMs = 1000;

/** `words` are the arguments of the command that doctor has printed, which only shows the plan. */
export async function recoverQuorum(site: Site, words: readonly string[]): Promise<void> {
  site.expected = "recovery";
  // The survivor may lack the entry that has turned authentication off.
  const { exitCode, output } = await site.tool().etcdctl(["--user=root", ...words, "--apply"]);
  if (exitCode !== 0 || site.expected !== undefined) return site.report(`the recovery has failed: ${output}`);
  const promoted = site.replicas.nodes.find(({ member }) => member?.isLearner === false);
  if (promoted !== undefined) await removePromoted(site, promoted);
}

/** The source must have all entries of the log that it has closed. Only committed ones may keep their revisions. */
export function recoveryStart(
  site: Site,
  source: Node,
  { closed, opened }: { readonly closed: EnteredMember; readonly opened: EnteredMember },
): Omit<TimelineStart, "clusterId"> {
  const timeline = site.timeline as Timeline;
  const { log } = closed;
  const { membership } = opened.member;
  const { keptRevision, revision = 0 } = membership.lastRecovery ?? {};
  const lastCommitted = Math.min(log.lastIndex(), timeline.raft.commitIndex);
  let index = log.firstIndex() - 1;
  while (index <= lastCommitted && timeline.model.revisionAt(index + timeline.indexOffset) !== keptRevision) index++;
  if (index > lastCommitted) site.report(`${source.name} has kept revision ${keptRevision}, which was not committed`);
  const entries = index < log.lastIndex() ? log.entries(index + 1, log.lastIndex() + 1, noLimit) : [];
  if (typeof entries === "string") throw new Error(`the entries after ${index} are ${entries}`);
  if (source.isReplica) site.replicas.allowPromotion(source);
  return {
    firstEntries: opened.log.lastIndex(),
    from: { timeline, index: index + timeline.indexOffset },
    jump: {
      revision,
      applied: entries.map(({ type, data }) => (type === EntryType.normal ? data : undefined)),
      removed: membership.removedIds(),
    },
  };
}

/** Removes the replica that has become a voter, so that the cluster gets the members with which the run was drawn. */
async function removePromoted(site: Site, { name, memberId = 0n }: Node): Promise<void> {
  for (const deadline = site.world.now + deadlines.wholeMs; site.world.now < deadline; await site.sleep(retryMs)) {
    const { member, clientUrl } = site.present.find((node) => node.serving && node.member?.isLearner === false) ?? {};
    if (member?.membership.isRemoved(memberId) === true) return site.autoOperator?.forced(member.appliedIndex);
    if (member !== undefined)
      await site.tool().etcdctl([`--endpoints=${clientUrl}`, "member", "remove", memberId.toString(16)]);
  }
  site.report(`${name}, which was the source of a recovery, cannot be removed`);
}
