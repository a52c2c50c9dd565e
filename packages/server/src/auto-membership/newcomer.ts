/** A process without a usable identity: it waits until it founds a cluster or is admitted to one, however long that takes. */

import { encodeUtf8 } from "@etcd-ts/api";
import { waitingToJoin } from "@etcd-ts/api/internal";
import type { Member as ClusterMember } from "@etcd-ts/store";
import type { Random } from "../env.js";
import { hexId } from "../peers/identity.js";
import { parseMembers } from "../peers/member-list.js";
import { founderUrls, higherOrdinalUrls } from "./addresses.js";
import { hex } from "./exchange.js";
import { completedFounding, nextFoundingStep } from "./founding.js";
import { type AdmittedRecord, type AgreedRecord, type FoundedRecord, writeRecord } from "./join-record.js";
import { type Contact, type Founding, idOf, type MemberStatus, type WaitingStatus } from "./messages.js";
import { type JoinParts, sleep } from "./parts.js";

const reminderMs = 30_000;
const contactsMax = 32;

export interface NewcomerOptions {
  /** False when the files of a former member are there. Such a process never founds a cluster. */
  readonly isEmpty: boolean;
  readonly agreed?: AgreedRecord | undefined;
  /** Peer URLs to try besides the founders'. */
  readonly contacts?: readonly string[];
}

type Decision = FoundedRecord | AdmittedRecord;

export class Newcomer {
  readonly #parts: JoinParts;
  readonly #isEmpty: boolean;
  readonly #peerUrls: readonly string[];
  readonly #firstContacts: readonly string[];
  #id: string;
  #agreed: Founding | undefined;
  /** Where the last round saw a cluster. Until there is one, this process may be a late founder, and does not apply. */
  #memberUrls: readonly string[] = [];
  /** Where others say that there is a cluster. */
  #leaderUrl: string | undefined;
  #relayedUrls: readonly string[] = [];
  #logged = { reason: "", at: 0 };

  constructor(parts: JoinParts, { isEmpty, agreed, contacts = [] }: NewcomerOptions) {
    this.#parts = parts;
    this.#isEmpty = isEmpty;
    this.#peerUrls = parts.config.initialAdvertisePeerUrls.map(({ text }) => text);
    this.#firstContacts = contacts;
    this.#id = agreed?.id ?? randomId(parts.env.random);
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
      memberUrl: this.#memberUrls[0],
    };
  }

  /** For an operator: what this process waits for. */
  get description(): string {
    return this.#logged.reason === "" ? waitingToJoin : `${waitingToJoin} (${this.#logged.reason})`;
  }

  noteLeader(url: string): void {
    this.#leaderUrl = url;
  }

  /** The decision is durable when this resolves. Rejects with `DiskError`. */
  async decide(): Promise<Decision> {
    const { env, config, size, intervalMs } = this.#parts;
    for (;;) {
      const outcome = await this.#round();
      if (typeof outcome !== "string") {
        await writeRecord(env.disk, config.dataDir, outcome);
        return outcome;
      }
      this.#logWaiting(outcome);
      await sleep(env.clock, intervalMs);
      await size.refresh();
    }
  }

  /** A decision, or the reason to wait. */
  async #round(): Promise<Decision | string> {
    const { join, size, exchange } = this.#parts;
    const founders = founderUrls(join.target, size.value);
    const [url] = this.#peerUrls;
    const applicant = this.#memberUrls.length > 0 && url !== undefined ? { id: this.#id, url } : undefined;
    const hints = [this.#leaderUrl ?? [], this.#memberUrls, this.#relayedUrls, this.#firstContacts].flat();
    const urls = [...new Set([...founders, ...hints])].slice(0, contactsMax);
    const contacts = await Promise.all(urls.map((each) => exchange.request(each, { applicant, subjectId: this.#id })));
    const founding = completedFounding(this.status, contacts);
    if (founding !== undefined) return { kind: "founded", founding, hasStarted: false };
    this.#relayedUrls = contacts.flatMap((contact) => (contact.kind === "waiting" ? (contact.memberUrl ?? []) : []));
    const members = contacts.filter((contact) => contact.kind === "member");
    this.#memberUrls = members.flatMap((member) => [member.url, ...tableOf(member).flatMap((m) => m.peerUrls)]);
    return members.length > 0 ? this.#join(members) : this.#found(contacts.slice(0, founders.length));
  }

  /** A member's table holds only committed changes, so any member can confirm the admission. */
  #join(members: readonly MemberStatus[]): Decision | string {
    const id = this.#id;
    if (members.some(({ isSubjectRemoved }) => isSubjectRemoved)) {
      this.#id = randomId(this.#parts.env.random);
      this.#agreed = undefined;
      return "the cluster has removed the id that it had given to this member";
    }
    const witness = members.find((member) => !member.isQuarantined && tableOf(member).some((m) => m.id === idOf(id)));
    if (witness === undefined) return "the leader adds this member when the cluster has a quorum and room for it";
    const { clusterId, members: table } = witness;
    return { kind: "admitted", id, clusterId, members: table, mustSetAside: !this.#isEmpty, hasStarted: false };
  }

  async #found(founders: readonly Contact[]): Promise<Decision | string> {
    const { env, config, join, exchange } = this.#parts;
    const step = nextFoundingStep(this.status, founders);
    if (step.kind === "wait") return step.reason;
    const { founding } = step;
    if (step.kind === "found") return { kind: "founded", founding, hasStarted: false };
    const others = await Promise.all(
      higherOrdinalUrls(join.target, founders.length).map((url) => exchange.request(url)),
    );
    const survivor = others.find(({ kind }) => kind !== "silent" && kind !== "waiting");
    if (survivor !== undefined) {
      if (survivor.kind === "member") this.#memberUrls = [survivor.url];
      return `all founders are empty, but ${survivor.url} belongs to a cluster`;
    }
    await writeRecord(env.disk, config.dataDir, { kind: "agreed", id: this.#id, founding });
    this.#agreed = founding;
    return "all founders are empty, and have to confirm their agreement";
  }

  #logWaiting(reason: string): void {
    const { clock, logger } = this.#parts.env;
    if (reason === this.#logged.reason && clock.now() < this.#logged.at + reminderMs) return;
    this.#logged = { reason, at: clock.now() };
    logger.log("info", "automatic membership: waiting to found or join a cluster", { reason });
  }
}

export function tableOf({ members }: { readonly members: string }): readonly ClusterMember[] {
  return parseMembers(encodeUtf8(members)) ?? [];
}

/** Raft reserves 0 and the highest ids. */
function randomId(random: Random): string {
  return hexId((idOf(hex(random.bytes(8))) >> 1n) | 1n);
}
