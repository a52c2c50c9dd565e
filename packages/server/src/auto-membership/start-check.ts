/** Checks the identity of a member that has been opened. The member sends no Raft message until the verdict lets it run. */

import type { EntryId } from "../peers/message-gate.js";
import { founderUrls } from "./addresses.js";
import { judgeIdentity, type Verdict } from "./identity.js";
import { gatherFacts } from "./identity-facts.js";
import { type JoinRecord, recordOf, removeRecord, writeRecord } from "./join-record.js";
import type { Checked } from "./member-duties.js";
import { hasMoved } from "./member-move.js";
import { type Contact, tableOf } from "./messages.js";
import { isSoleVoter, type OwnIdentity, ownIdentity, requestOf, storedUrlsOf } from "./own-identity.js";
import { type JoinParts, listenMs, type RunningMember, sleep } from "./parts.js";
import { Poll } from "./poll.js";
import { vouches, witnessesIn } from "./witnesses.js";

const reminderMs = 30_000;

/** The member's id must not be used again. `contacts` says where its cluster may be. */
type Obsolete = Extract<Verdict, { kind: "obsolete" }> & { readonly contacts: readonly string[] };

/** Resolves when the member may run or is obsolete, however long that takes. `held` is told why it waits. Rejects with `DiskError`. */
export async function checkAtStart<Opened extends RunningMember>(
  parts: JoinParts,
  opened: Opened,
  record: JoinRecord | undefined,
  held: (reason: string) => void,
): Promise<Checked<Opened> | Obsolete> {
  const { env, config, join, size, callers, intervalMs } = parts;
  const admitted = record?.kind === "admitted" ? tableOf(record) : [];
  // The files do not change before the member is started.
  const stored = ownIdentity(parts, opened, admitted);
  let earlier = record?.kind === "duplicate" || record?.kind === "superseded" ? record : undefined;
  // A duplicate may have been found at URLs that this member's own table does not have.
  const takenUrls = (): readonly string[] => (earlier?.kind === "duplicate" ? earlier.urls : []);
  const own = (): OwnIdentity => ({
    ...stored,
    reachedUrls: callers.reachedUrls,
    knownUrls: [...stored.knownUrls, ...takenUrls()],
  });
  const urls = (): readonly string[] => [
    ...storedUrlsOf(stored),
    ...stored.members.flatMap(({ peerUrls }) => peerUrls),
    ...founderUrls(join.target, size.value),
    ...(record?.kind === "removed" ? record.contacts : []),
    ...takenUrls(),
    ...(earlier?.kind === "superseded" ? [earlier.url] : []),
    ...callers.urls,
  ];
  const poll = new Poll(parts, (url) => requestOf(own(), url));
  const flags = { isStarting: true, isUnsafeRejoin: config.unsafeRejoin };
  const judge = (): Verdict => judgeIdentity(gatherFacts(own(), poll.contacts, { ...flags, earlier }));
  const isSettled = (url: string): boolean => callers.reachedUrls.includes(url) || !poll.unansweredUrls.includes(url);
  const hasHeardEnough = (): boolean => {
    const verdict = judge();
    // If the finding comes from across a forced start, it is not final: a slower peer may still vouch for this member.
    if (verdict.kind === "obsolete") return verdict.forceId === undefined;
    return storedUrlsOf(stored).every(isSettled) && witnessesIn(stored, poll.contacts).some(vouches);
  };
  // A sole voter may know nobody to ask, and would lead at once. So it first gives others the time to call it.
  await poll.gather(urls, isSoleVoter(stored) ? listenMs(parts) : 0, hasHeardEnough);

  let logged = { reason: "", at: 0 };
  for (;;) {
    const [verdict, contacts, now] = [judge(), poll.contacts.map(({ url }) => url), env.clock.now()];
    if (verdict.mayRun) {
      opened.peers.requireOfCandidates(latestCommitted(stored, poll.contacts));
      // This start has recorded a finding that no longer applies, so the record from before is put back.
      if (earlier !== undefined && earlier !== record)
        await (record ? writeRecord(env.disk, config.dataDir, record) : removeRecord(env.disk, config.dataDir));
      return { opened, admitted, hasMoved: hasMoved(stored, verdict) };
    }
    const isNew = (verdict.kind === "duplicate" || verdict.kind === "superseded") && verdict.reason !== earlier?.reason;
    if (isNew) earlier = verdict;
    if (isNew || verdict.kind === "obsolete")
      await writeRecord(env.disk, config.dataDir, recordOf(verdict, opened.member, contacts));
    if (verdict.kind === "obsolete") return { ...verdict, contacts };
    const { reason } = verdict;
    if (reason !== logged.reason || now >= logged.at + reminderMs) {
      logged = { reason, at: now };
      held(reason);
      env.logger.log("warn", "automatic membership: this member waits, and sends no Raft message", { reason });
    }
    poll.ask(urls());
    await sleep(env.clock, intervalMs);
  }
}

/** The latest entry that a peer has applied and this member has not. Every later leader must have it. */
export function latestCommitted(own: OwnIdentity, contacts: readonly Contact[]): EntryId | undefined {
  return witnessesIn(own, contacts)
    .filter((each) => each.role === "peer" && !each.hasOwnId && !each.isQuarantined)
    .filter((peer) => peer.listsOwnId && !peer.listsRemoved)
    .map(({ appliedTerm = 0, appliedIndex = 0 }) => ({ term: appliedTerm, index: appliedIndex }))
    .filter(({ index }) => index > own.appliedIndex)
    .sort((a, b) => b.index - a.index)[0];
}
