/** Keeps a member that has been opened from sending any Raft message until nothing speaks against its identity. */

import { hexId } from "../peers/identity.js";
import type { EntryId } from "../peers/message-gate.js";
import { founderUrls } from "./addresses.js";
import {
  type Displacement,
  isSoleVoter,
  isVouchedFor,
  judgeIdentity,
  latestCommitted,
  type OwnIdentity,
  storedUrlsOf,
  type Verdict,
} from "./identity.js";
import { type JoinParts, listenMs, sleep } from "./parts.js";
import { Poll } from "./poll.js";

const reminderMs = 30_000;

export interface StartCheckPorts {
  own(): OwnIdentity;
  /** Peer URLs to ask besides those of the founders, the member table and the callers. */
  readonly contacts: readonly string[];
  /** What an earlier process has found on these files. */
  readonly displacement: Displacement | undefined;
  /** Makes such a finding durable. */
  noteDisplacement(found: Displacement): Promise<void>;
  /** It has to wait, for this reason. */
  held(reason: string): void;
}

export type StartOutcome =
  | { readonly kind: "obsolete"; readonly reason: string; readonly urls: readonly string[] }
  /** `hasMoved`: the member table has to get the advertised URLs. `committed`: see `latestCommitted`. */
  | { readonly kind: "start"; readonly hasMoved: boolean; readonly committed: EntryId | undefined };

/** Waits for as long as the identity is in doubt. Rejects as `noteDisplacement` does. */
export async function checkAtStart(parts: JoinParts, ports: StartCheckPorts): Promise<StartOutcome> {
  const { env, config, join, size, callers, intervalMs } = parts;
  // Only the reached URLs change while the member has not been started.
  const stored = ports.own();
  const own = (): OwnIdentity => ({ ...stored, reachedUrls: callers.reachedUrls });
  const storedUrls = storedUrlsOf(stored);
  let { displacement } = ports;
  const urls = (): readonly string[] => [
    ...storedUrls,
    ...stored.members.flatMap(({ peerUrls }) => peerUrls),
    ...founderUrls(join.target, size.value),
    ...ports.contacts,
    ...(displacement?.kind === "duplicate" ? displacement.urls : []),
    ...callers.urls,
  ];
  const poll = new Poll(parts, { subjectId: hexId(stored.id), senderUrl: stored.advertisedUrls[0] });
  const isSettled = (url: string): boolean => callers.reachedUrls.includes(url) || !poll.unansweredUrls.includes(url);
  // The only voter knows no other member to query, and would lead at once.
  await poll.gather(
    urls,
    isSoleVoter(stored) ? listenMs(parts) : 0,
    () =>
      judgeIdentity(own(), poll.contacts).kind === "obsolete" ||
      (storedUrls.every(isSettled) && isVouchedFor(stored, poll.contacts)),
  );

  let logged = { reason: "", at: 0 };
  for (;;) {
    const now = env.clock.now();
    const verdict = judgeIdentity(own(), poll.contacts, displacement);
    if (verdict.kind === "obsolete") return { ...verdict, urls: poll.contacts.map(({ url }) => url) };
    if ((verdict.kind === "duplicate" || verdict.kind === "superseded") && !isSameFinding(verdict, displacement)) {
      displacement = verdict;
      await ports.noteDisplacement(verdict);
    }
    const mayMove = config.unsafeRejoin || (isSoleVoter(stored) && displacement === undefined);
    if (mayStart(verdict, { mayMove })) {
      return {
        kind: "start",
        hasMoved: verdict.kind === "elsewhere",
        committed: latestCommitted(stored, poll.contacts),
      };
    }
    if (verdict.kind !== "current" && (verdict.reason !== logged.reason || now >= logged.at + reminderMs)) {
      logged = { reason: verdict.reason, at: now };
      ports.held(verdict.reason);
    }
    poll.ask(urls());
    await sleep(env.clock, intervalMs);
  }
}

function isSameFinding(found: Displacement, earlier: Displacement | undefined): boolean {
  return found.kind === earlier?.kind && found.reason === earlier.reason;
}

function mayStart({ kind }: Verdict, { mayMove }: { readonly mayMove: boolean }): boolean {
  return kind === "current" || (kind === "elsewhere" && mayMove);
}
