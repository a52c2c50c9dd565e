/**
 * A member's observation of its own work, for doctor and the console. It runs only for a while after somebody has asked for
 * it, writes nothing, and changes nothing in the cluster. More requests cause no more reads or tests of the links.
 */

import { type LinkView, ProgressLog, type ProgressView, progressWindowMs, type Work } from "@etcd-ts/api";
import type { Network, Timer } from "../env.js";
import type { Member } from "../member/member.js";
import { testHandshake } from "./handshake-test.js";
import { testLink } from "./link-test.js";

const sampleIntervalMs = 100;
/** The watch ends this long after the last request. The console asks more often. */
const lingerMs = 6000;
/** While the console is open, the links are tested this often. */
const linkIntervalMs = 10_000;
/** A doctor that asks for a fresh watch within this time shares that of another. */
const freshMs = 2300;

/** One period of being watched. */
interface Watch {
  readonly log: ProgressLog;
  readonly beganMs: number;
  readonly isFresh: boolean;
  sampledMs: number;
  linksTestedMs: number;
  links: readonly LinkView[] | undefined;
}

export class ProgressWatch {
  readonly #member: Member;
  readonly #network: Pick<Network, "post" | "openStream">;
  #watch: Watch | undefined;
  #timer: Timer | undefined;
  #askedMs = 0;
  #isReading = false;
  #isStopped = false;

  constructor(member: Member, network: Pick<Network, "post" | "openStream">) {
    this.#member = member;
    this.#network = network;
  }

  /** With `isFresh`, what was seen before is forgotten, and the links are tested at once. */
  view({ isFresh }: { readonly isFresh: boolean }): ProgressView {
    const { clock, isLeader, electionTimeoutMs, metrics, lastHour } = this.#member;
    const nowMs = clock.now();
    this.#askedMs = nowMs;
    let watch = this.#watch;
    if (watch === undefined || (isFresh && !(watch.isFresh && nowMs - watch.beganMs < freshMs))) {
      const log = new ProgressLog(nowMs, watch?.log);
      watch = { log, beganMs: nowMs, isFresh, sampledMs: nowMs, linksTestedMs: -linkIntervalMs, links: undefined };
      // A single request, such as doctor's first, causes no test.
      watch.linksTestedMs += isFresh ? nowMs : nowMs + freshMs / 2;
      this.#watch = watch;
    }
    // After a pause of the process, the request may come before the timer.
    if (watch.sampledMs === watch.beganMs || nowMs - watch.sampledMs > sampleIntervalMs) this.#sample(watch);
    if (nowMs >= watch.linksTestedMs + linkIntervalMs) void this.#testLinks(watch);
    const logWriteSeconds = this.#member.recentLogWritesMs?.map((ms) => Math.ceil(ms) / 1000);
    const own = { isLeader, logWriteSeconds, electionSeconds: electionTimeoutMs / 1000, links: watch.links };
    const seen = watch.log.view(nowMs);
    const pauses = Math.max(seen.pauses, lastHour.recentPauses(nowMs));
    const oldestCallSeconds = Math.round(this.#member.oldestWaitMs) / 1000;
    const overloaded = [...metrics.queues.overloadedAtMs].flatMap(([kind, atMs]) =>
      nowMs - atMs < progressWindowMs ? kind : [],
    );
    return { ...seen, ...own, pauses, oldestCallSeconds, overloaded, strangers: metrics.strangers.view(nowMs) };
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #sample(watch: Watch): void {
    if (this.#isStopped) return;
    const member = this.#member;
    const { log } = watch;
    const nowMs = member.clock.now();
    log.late({ lateMs: nowMs - watch.sampledMs - sampleIntervalMs, nowMs });
    watch.sampledMs = nowMs;
    this.#timer?.cancel();
    this.#timer = member.clock.setTimer(sampleIntervalMs, () => {
      if (member.clock.now() - this.#askedMs < lingerMs) this.#sample(watch);
      else this.#watch = undefined;
    });
    if (member.quarantine.isActive) return;
    this.#noteWaits(log, nowMs);
    this.#read(log, nowMs);
    // The callback comes between two entries.
    member.waitForIndex(member.committedIndex, sampleIntervalMs, (isReached) => {
      if (isReached) log.reached([member.appliedIndex, member.mvcc.currentRevision()]);
    });
  }

  #noteWaits(log: ProgressLog, nowMs: number): void {
    const { metrics, leases, lessor, isLeader, backend, isWritingLog, proposalsPending, appliedIndex } = this.#member;
    const note = (work: Work, sinceMs: number | false | undefined, completed: number): void =>
      typeof sinceMs === "number" ? log.waiting(work, { sinceMs, completed }) : log.idle(work, nowMs);
    log.proposals({ pending: proposalsPending, appliedIndex }, nowMs);
    note("log", isWritingLog && nowMs, metrics.walFsyncSeconds.count);
    note("database", backend.commitBeganMs, backend.commitBeganMs ?? 0);
    note("renewal", leases.unansweredSinceMs, leases.unansweredSinceMs ?? 0);
    note("expiry", isLeader && (!lessor.isPrimary || lessor.hasExpired(nowMs)) && nowMs, metrics.leasesRevoked);
  }

  #read(log: ProgressLog, nowMs: number): void {
    log.waiting("read", { sinceMs: nowMs });
    if (this.#isReading) return;
    this.#isReading = true;
    this.#member.linearizableRead((refusal) => {
      this.#isReading = false;
      if (refusal === undefined) this.#watch?.log.readSucceeded(this.#member.clock.now());
    });
  }

  async #testLinks(watch: Watch): Promise<void> {
    const { clock, membership, memberId, isLearner } = this.#member;
    const isWanted = (): boolean => this.#watch === watch && !this.#isStopped;
    if (!isWanted()) return;
    watch.linksTestedMs = clock.now();
    const peers = membership.members().filter(({ id, name }) => id !== memberId && name !== "");
    const ports = { clock, network: this.#network, isWanted };
    const report = (link: LinkView): void => {
      const isKept = ({ id }: LinkView): boolean => id !== link.id && peers.some((each) => String(each.id) === id);
      watch.links = [...(watch.links ?? []).filter(isKept), link];
    };
    const test = async (peer: (typeof peers)[number]): Promise<void> => {
      const id = String(peer.id);
      const transfers = testLink(ports, peer, { sendsLarge: !isLearner && !peer.isLearner });
      const handshake = await testHandshake(ports, peer.peerUrls);
      // On a busy machine, doctor may not wait for the end of the transfers.
      if (
        (handshake.hasShakenHands ?? handshake.isCertificateRefused) &&
        !watch.links?.some((link) => link.id === id)
      ) {
        report({ id, large: "unknown", largeSeconds: 0, isPending: true, ...handshake });
      }
      report({ ...(await transfers), ...handshake });
    };
    await Promise.all(peers.map(test));
  }
}
