/**
 * What the continuous backup learns from the other members' views. A follower checks that the leader's backups arrive in
 * its own store, and remembers who wrote them. The leader looks for voters that were outvoted.
 */

import type { BackupView } from "@etcd-ts/api";
import type { Clock, Timer } from "../env.js";

export interface BackupPeersPorts {
  readonly member: {
    readonly clock: Clock;
    readonly memberId: bigint;
    readonly leader: bigint;
    readonly membership: { voters(): readonly { readonly id: bigint }[] };
  };
  /** It also takes this member's id. It is undefined if the member does not respond, and never rejects. */
  viewOf(id: bigint): Promise<BackupView | undefined>;
  /** A history's sign of life in this member's store. */
  signOf(history: string): Promise<{ readonly token: string } | undefined>;
  /** The store has not shown the leader's history for `ms`. Undefined withdraws that. */
  missed(miss: Miss | undefined): void;
  takeFull(reason: string): void;
}

export interface Miss {
  readonly history: string;
  readonly ms: number;
}

const intervalMs = 10_000;
/** The leader replaces its sign of life every two seconds, and NFS may show the old one for a minute. */
const unseenMsMax = 120_000;

export class BackupPeers {
  readonly #ports: BackupPeersPorts;
  /** For each voter, how many of the checks that outvoted it have been followed by a full backup. */
  readonly #outvotedCounts = new Map<bigint, number>();
  #leaderJournalId: bigint | undefined;
  #sighting: { readonly history: string; readonly token: string | undefined; readonly ms: number } | undefined;
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(ports: BackupPeersPorts) {
    this.#ports = ports;
  }

  /** Of the last leader that this member has seen backing up. */
  get leaderJournalId(): bigint | undefined {
    return this.#leaderJournalId;
  }

  start(): void {
    if (this.#isStopped) return;
    this.#timer = this.#ports.member.clock.setTimer(intervalMs, () => void this.#look().then(() => this.start()));
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  async #look(): Promise<void> {
    const { member, viewOf, missed } = this.#ports;
    const { leader, memberId, membership } = member;
    const voterIds = membership.voters().map(({ id }) => id);
    const leading = voterIds.includes(memberId) && leader !== 0n ? await viewOf(leader) : undefined;
    const isFollower = leader !== memberId;
    if (isFollower && leading?.writer !== undefined) this.#leaderJournalId = BigInt(leading.writer.journalId);
    const history = isFollower ? sharedHistory(leading, await viewOf(memberId)) : undefined;
    if (history === undefined) this.#sighting = undefined;
    else await this.#readSign(history);
    missed(this.#sighting !== undefined && this.#sighting.ms >= unseenMsMax ? this.#sighting : undefined);
    if (!isFollower && leading?.writer !== undefined) await Promise.all(voterIds.map((id) => this.#checkVoter(id)));
  }

  async #readSign(history: string): Promise<void> {
    const earlier = this.#sighting;
    const [read] = await Promise.allSettled([this.#ports.signOf(history)]);
    // A store that fails shows nothing about which store it is.
    if (read.status === "rejected") this.#sighting = undefined;
    else {
      const isSame = earlier?.history === history && earlier.token === read.value?.token;
      this.#sighting = { history, token: read.value?.token, ms: isSame ? earlier.ms + intervalMs : 0 };
    }
  }

  /** A voter may have led, and then its wrong data are in the last full backup or in the changes after it. */
  async #checkVoter(id: bigint): Promise<void> {
    const count = (await this.#ports.viewOf(id))?.outvotedCount;
    if (count === undefined) return;
    // The count begins again when the voter restarts.
    if (count > 0 && count !== this.#outvotedCounts.get(id)) this.#ports.takeFull("a member was outvoted");
    this.#outvotedCounts.set(id, count);
  }
}

/** The history that this member's store must show: the leader has the same `--backup-url`, and its backup works. */
function sharedHistory(leading: BackupView | undefined, own: BackupView | undefined): string | undefined {
  const isWorking = leading?.isFailing === false && leading.lagSeconds * 1000 < unseenMsMax / 2;
  return isWorking && leading.settings?.store === own?.settings?.store ? leading.writer?.history : undefined;
}
