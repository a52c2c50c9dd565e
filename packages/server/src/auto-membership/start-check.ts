/** Keeps a member that has been opened from sending any Raft message until nothing speaks against its identity. */

import type { EntryId } from "../peers/message-gate.js";
import { founderUrls } from "./addresses.js";
import {
  type Displacement,
  judgeIdentity,
  judgeLeaderlessCallers,
  latestCommitted,
  storedUrlsOf,
  type Verdict,
} from "./identity.js";
import { hasLeftLocalUrl } from "./member-move.js";
import { type OwnIdentity, requestOf } from "./own-identity.js";
import { type JoinParts, listenMs, sleep } from "./parts.js";
import { Poll } from "./poll.js";
import { isSoleVoter, isVouchedFor } from "./witnesses.js";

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
  | (Extract<Verdict, { readonly kind: "obsolete" }> & { readonly urls: readonly string[] })
  /** With `hasMoved`, the member table has to get the advertised URLs. For `committed`, see `latestCommitted`. */
  | { readonly kind: "start"; readonly hasMoved: boolean; readonly committed: EntryId | undefined };

/** Waits for as long as the identity is in doubt. Rejects as `noteDisplacement` does. */
export async function checkAtStart(parts: JoinParts, ports: StartCheckPorts): Promise<StartOutcome> {
  const { env, config, join, size, callers, intervalMs } = parts;
  // The files do not change while the member has not been started.
  const stored = ports.own();
  const storedUrls = storedUrlsOf(stored);
  let { displacement } = ports;
  // The URLs of a duplicate count in place of those that the own table gives this id.
  const takenUrls = (): readonly string[] => (displacement?.kind === "duplicate" ? displacement.urls : []);
  const own = (): OwnIdentity => ({
    ...stored,
    reachedUrls: callers.reachedUrls,
    knownUrls: [...stored.knownUrls, ...takenUrls()],
  });
  const urls = (): readonly string[] => [
    ...storedUrls,
    ...stored.members.flatMap(({ peerUrls }) => peerUrls),
    ...founderUrls(join.target, size.value),
    ...ports.contacts,
    ...takenUrls(),
    ...(displacement?.kind === "superseded" ? [displacement.url] : []),
    ...callers.urls,
  ];
  const poll = new Poll(parts, (url) => requestOf(own(), url));
  const isSettled = (url: string): boolean => callers.reachedUrls.includes(url) || !poll.unansweredUrls.includes(url);
  const isDecided = (): boolean => {
    const verdict = judgeIdentity(own(), poll.contacts);
    // A slower response may still overrule a forced cluster.
    if (verdict.kind === "obsolete") return verdict.forceId === undefined;
    return storedUrls.every(isSettled) && isVouchedFor(stored, poll.contacts);
  };
  // The only voter knows no other member to query, and would lead at once.
  await poll.gather(urls, isSoleVoter(stored) ? listenMs(parts) : 0, isDecided);

  let logged = { reason: "", at: 0 };
  for (;;) {
    const now = env.clock.now();
    const found = judgeIdentity(own(), poll.contacts, displacement);
    const mayMove = config.unsafeRejoin || (isSoleVoter(stored) && displacement?.kind !== "duplicate");
    const verdict = mayStart(found, { mayMove }) ? (judgeLeaderlessCallers(own(), poll.contacts) ?? found) : found;
    if (verdict.kind === "obsolete") return { ...verdict, urls: poll.contacts.map(({ url }) => url) };
    if ((verdict.kind === "duplicate" || verdict.kind === "superseded") && !isSameFinding(verdict, displacement)) {
      displacement = verdict;
      await ports.noteDisplacement(verdict);
    }
    if (mayStart(verdict, { mayMove })) {
      return {
        kind: "start",
        hasMoved: verdict.kind === "elsewhere" || hasLeftLocalUrl(stored),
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
