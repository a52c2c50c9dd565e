/** A process without a usable identity: it waits until it founds a cluster or is admitted to one, however long that takes. */

import { waitingToJoin } from "@etcd-ts/api";
import { shownUrl } from "@etcd-ts/cli";
import type { BackupGuard } from "../bootstrap/backup-guard.js";
import { hexId } from "../peers/identity.js";
import { parseMembers } from "../peers/member-list.js";
import { founderUrls, higherOrdinalUrls, listsUrl } from "./addresses.js";
import { chooseCluster, isUnrelated, type MemberContact, type Seeker } from "./cluster-choice.js";
import { isStranger } from "./cluster-name.js";
import { completedFounding, nextFoundingStep, survivorUrls } from "./founding.js";
import { drawJoinId } from "./join-id.js";
import { type AgreedRecord, type Decision, writeRecord } from "./join-record.js";
import { memberFiles } from "./member-files.js";
import { type Contact, type Founding, idOf, type MemberStatus, tableOf, type WaitingStatus } from "./messages.js";
import { advertisedUrls, hasFewFounders, type JoinParts, longListenMs, sleep } from "./parts.js";
import type { Refusal } from "./shared-peer-port.js";

const reminderMs = 30_000;
const contactsMax = 32;
const tableBytesMax = 256 * 1024;

export interface NewcomerOptions {
  /** It is false when the files of a former member are there. Such a process never founds a cluster. */
  readonly isEmpty: boolean;
  /** The cluster of those files, if their log tells it. */
  readonly formerClusterId?: bigint | undefined;
  /** See `RemovedRecord`. */
  readonly forceId?: string | undefined;
  readonly agreed?: AgreedRecord | undefined;
  /** Peer URLs to try besides the founders'. */
  readonly contacts?: readonly string[];
  readonly guard?: BackupGuard | undefined;
}

/** A process that began without files has found some, so its start must begin again. */
export class FilesAppeared extends Error {}

export class Newcomer {
  readonly #parts: JoinParts;
  readonly #isEmpty: boolean;
  readonly #peerUrls: readonly string[];
  readonly #firstContacts: readonly string[];
  readonly #formerClusterId: bigint | undefined;
  readonly #forceId: string;
  readonly #guard: BackupGuard | undefined;
  /** The last reason to wait that the backup store has given. */
  #storeReason: string | undefined;
  #id: string;
  #agreed: Founding | undefined;
  /** The members of its cluster in the last round. Until there is one, this process may be a late founder, and does not apply. */
  #members: readonly MemberContact[] = [];
  /** Where others say that there is a cluster. */
  #relayedUrls: readonly string[] = [];
  /** Where it has known the files of a cluster to be. They keep it from founding, even after they have fallen silent. */
  #survivorUrls: readonly string[] = [];
  #listensUntil = 0;
  #logged = { reason: "", at: 0 };

  constructor(parts: JoinParts, { isEmpty, agreed, contacts = [], formerClusterId, forceId, guard }: NewcomerOptions) {
    this.#guard = guard;
    this.#parts = parts;
    this.#isEmpty = isEmpty;
    this.#peerUrls = advertisedUrls(parts);
    this.#firstContacts = contacts;
    this.#formerClusterId = formerClusterId;
    this.#forceId = forceId ?? parts.history.ids.forceId;
    this.#id = agreed?.id ?? hexId(drawJoinId(parts.env.random));
    this.#agreed = agreed?.founding;
  }

  get status(): WaitingStatus {
    const { config, join, size } = this.#parts;
    const founders = founderUrls(join.target, size.value).join();
    return {
      kind: "waiting",
      id: this.#id,
      name: config.name,
      peerUrls: this.#peerUrls,
      clusterSize: size.value,
      isEmpty: this.#isEmpty,
      settings: `founders ${founders} ${config.restoreFrom ? "with" : "without"} --restore-from`,
      agreed: this.#agreed,
      memberUrl: this.#members[0]?.url,
    };
  }

  /** Tells an operator what this process waits for. */
  get description(): string {
    return this.#logged.reason === "" ? waitingToJoin : `${waitingToJoin} (${this.#logged.reason})`;
  }

  get absence(): Refusal {
    const code = this.#logged.reason === this.#storeReason ? "backup-store" : "waiting-to-join";
    return { code, text: this.description };
  }

  /** The decision is durable when this resolves. Rejects with `DiskError` or `FilesAppeared`. */
  async decide(): Promise<Decision> {
    const { env, config, size, intervalMs } = this.#parts;
    this.#listensUntil = env.clock.now() + longListenMs(this.#parts);
    for (;;) {
      const outcome = await this.#round();
      if (typeof outcome !== "string") {
        await writeRecord(env.disk, config.dataDir, outcome);
        return outcome;
      }
      this.#logWaiting(outcome);
      await sleep(env.clock, intervalMs);
      if (this.#isEmpty && (await memberFiles(env.disk, config)) !== "none") throw new FilesAppeared();
      await size.refresh();
    }
  }

  get #isFounder(): boolean {
    const { join, size } = this.#parts;
    return founderUrls(join.target, size.value).some((url) => this.#peerUrls.includes(url));
  }

  get #seeker(): Seeker {
    const { env, join, size, clusterName } = this.#parts;
    const founders = founderUrls(join.target, size.value);
    return {
      clusterName,
      formerClusterId: this.#formerClusterId,
      forceId: this.#forceId,
      founderCount: founders.length,
      otherFounders: founders.filter((url) => !this.#peerUrls.includes(url)),
      hasListened: env.clock.now() >= this.#listensUntil,
    };
  }

  /** Returns a decision, or the reason to wait. */
  async #round(): Promise<Decision | string> {
    const { join, size, callers } = this.#parts;
    const seeker = this.#seeker;
    const founders = founderUrls(join.target, size.value);
    const known = [...this.#survivorUrls, ...callers.sameNameUrls];
    const memberUrls = this.#members.flatMap((member) => [member.url, ...tableOf(member).flatMap((m) => m.peerUrls)]);
    const hints = [
      callers.sameNameUrls,
      memberUrls,
      this.#relayedUrls,
      known,
      this.#firstContacts,
      callers.urls,
    ].flat();
    const urls = [...new Set([...founders, ...hints])].slice(0, contactsMax);
    const contacts = await Promise.all(urls.map((url) => this.#ask(url, { isFounder: founders.includes(url) })));
    this.#survivorUrls = this.#survivorsAmong(known, contacts).slice(0, contactsMax);
    const founding = completedFounding(this.status, contacts);
    if (founding !== undefined) return { kind: "founded", founding, hasStarted: false };
    this.#relayedUrls = contacts.flatMap((contact) =>
      contact.kind === "waiting" && !isStranger(seeker, contact) ? (contact.memberUrl ?? []) : [],
    );
    this.#members = chooseCluster(seeker, contacts);
    return this.#members.length > 0 ? this.#join(this.#members) : this.#found(contacts, founders.length);
  }

  async #ask(url: string, { isFounder }: { readonly isFounder: boolean }): Promise<Contact> {
    const [ownUrl = ""] = this.#peerUrls;
    const member = this.#members.find((each) => each.url === url);
    const contact = await this.#parts.exchange.request(url, {
      applicant: member && { id: this.#id, url: ownUrl, clusterId: member.clusterId },
      subjectId: this.#id,
      senderUrl: isFounder && !this.#isEmpty ? ownUrl : undefined,
      newcomerUrl: isFounder && this.#isEmpty && !this.#isFounder ? ownUrl : undefined,
    });
    // A host's own name may resolve to an address at which it does not listen. The other founders still check the URL.
    return contact.kind === "silent" && this.#peerUrls.includes(url) ? { ...this.status, url } : contact;
  }

  #survivorsAmong(known: readonly string[], contacts: readonly Contact[]): readonly string[] {
    const seeker = this.#seeker;
    const unrelated = contacts.filter((contact) => isUnrelated(seeker, contact)).map(({ url }) => url);
    return survivorUrls(known, contacts).filter((url) => !unrelated.includes(url));
  }

  /** A member's table holds only committed changes, so any member can confirm the admission. */
  #join(members: readonly MemberStatus[]): Decision | string {
    const id = this.#id;
    if (members.some(({ isSubjectRemoved }) => isSubjectRemoved)) {
      this.#id = hexId(drawJoinId(this.#parts.env.random));
      this.#agreed = undefined;
      return "the cluster has removed the id that it had given to this member";
    }
    const witness = members.find((member) => !member.isQuarantined && tableOf(member).some((m) => m.id === idOf(id)));
    if (witness === undefined) {
      return "a leader that runs with --join adds this member when the cluster has a quorum and room for it";
    }
    const { clusterId, forceId, members: table } = witness;
    return {
      kind: "admitted",
      id,
      clusterId,
      forceId,
      members: table,
      mustSetAside: !this.#isEmpty,
      hasStarted: false,
    };
  }

  /** `contacts` begin with the founders. */
  async #found(contacts: readonly Contact[], founderCount: number): Promise<Decision | string> {
    const { env, config, join, exchange } = this.#parts;
    const founders = contacts.slice(0, founderCount);
    const seeker = this.#seeker;
    const stranger = contacts.find(
      (each) => isStranger(seeker, each) && (founders.includes(each) || !isUnrelated(seeker, each)),
    );
    if (stranger !== undefined) {
      return (
        `${shownUrl(stranger.url)} has another cluster name, but it or a member in its list has a founder's URL; if it is of this cluster, ` +
        'give both the same --initial-cluster-token and --join; otherwise correct --join, or run "etcdctl member remove" there'
      );
    }
    const step = nextFoundingStep(this.status, founders);
    if (step.kind === "wait") return step.reason;
    const objection = await this.#objectionToFounding(contacts, founderCount);
    if (objection !== undefined) return objection;
    const { founding } = step;
    if (step.kind === "found") return { kind: "founded", founding, hasStarted: false };
    const others = await Promise.all(
      higherOrdinalUrls(join.target, founders.length).map((url) => exchange.request(url)),
    );
    const survivor = others.find(
      (each) => each.kind !== "silent" && each.kind !== "waiting" && !isUnrelated(seeker, each),
    );
    if (survivor !== undefined) {
      if (survivor.kind === "member") this.#relayedUrls = [survivor.url];
      return `all founders are empty, but ${shownUrl(survivor.url)} belongs to a cluster`;
    }
    await writeRecord(env.disk, config.dataDir, { kind: "agreed", id: this.#id, founding });
    this.#agreed = founding;
    return "all founders are empty, and have to confirm their agreement";
  }

  /** What the founders alone cannot show. */
  async #objectionToFounding(contacts: readonly Contact[], founderCount: number): Promise<string | undefined> {
    const { env, callers, size } = this.#parts;
    const [survivor] = this.#survivorUrls;
    if (survivor !== undefined) {
      return `all founders are empty, but ${shownUrl(survivor)} has had the files of a member; if those are gone for good, restart the founders`;
    }
    const dialling = contacts.filter(
      (each) => each.kind !== "waiting" && callers.urls.includes(each.url) && !isStranger(this.#parts, each),
    );
    const listing = await Promise.all(dialling.map(async ({ url }) => ((await this.#isListedAt(url)) ? url : [])));
    const [member] = listing.flat();
    if (member !== undefined) {
      return (
        `all founders are empty, but ${shownUrl(member)} belongs to a cluster that lists this peer URL; ` +
        "to join that cluster, start its members and use their join token and --initial-cluster-token; " +
        'if it is another cluster, run "etcdctl member remove" there; if it is left over from a lost cluster, save its data and then stop it'
      );
    }
    if (this.#guard !== undefined && !(await this.#guard.allowsFounding())) {
      this.#storeReason = this.#guard.reportWait();
      return this.#storeReason;
    }
    if (hasFewFounders(this.#parts) && env.clock.now() < this.#listensUntil) {
      return "all founders are empty; they are fewer than the cluster size, and listen for members of an existing cluster";
    }
    // A member that does not show itself may be down or cut off, with the data of a cluster.
    const emptyCount = founderCount + callers.newcomerUrls.length;
    if (emptyCount < size.value) {
      return (
        `all founders are empty, but only ${emptyCount} of ${size.value} members have shown that they are empty; ` +
        "start the others; to begin a new cluster with fewer members, lower --cluster-size"
      );
    }
    const late = this.#survivorsAmong(callers.sameNameUrls, contacts)[0];
    return late === undefined ? undefined : `all founders are empty, but ${shownUrl(late)} has just announced itself`;
  }

  /**
   * A member without `--join`, or with another token, gives no status. Its member list is a reason to wait, and counts
   * for nothing else.
   */
  async #isListedAt(url: string): Promise<boolean> {
    const { env, exchange } = this.#parts;
    const limits = { timeoutMs: exchange.timeoutMs, responseBytesMax: tableBytesMax };
    const response = await env.network
      .post({ url: `${url}/members`, method: "GET", headers: {}, ...limits })
      .catch(() => undefined);
    return response?.status === 200 && listsUrl(parseMembers(response.body) ?? [], this.#peerUrls);
  }

  #logWaiting(reason: string): void {
    const { clock, logger } = this.#parts.env;
    if (reason === this.#logged.reason && clock.now() < this.#logged.at + reminderMs) return;
    this.#logged = { reason, at: clock.now() };
    logger.log("info", "automatic membership: waiting to found or join a cluster", { reason });
  }
}
