/** Who uses the page, and whether the member answers. */

import { allRights, type Rights, rightsOf } from "./access/rights.js";
import { Cell } from "./basics/cell.js";
import { pause } from "./basics/pause.js";
import { consoleOf, nameOf, readMembers } from "./cluster/member-list.js";
import type { Api, WithHeader } from "./gateway/api.js";
import { Code, isCode } from "./gateway/gateway.js";

export type Access =
  /** Nobody was asked yet. */
  | { readonly kind: "unknown" }
  /** The cluster asks nobody who they are. */
  | { readonly kind: "open" }
  /** `expired`: somebody was signed in, and the member has forgotten it. */
  | { readonly kind: "signed-out"; readonly expired: boolean }
  | { readonly kind: "signed-in"; readonly user: string };

export interface MemberStatus {
  readonly version: string;
  readonly memberId: string;
  /** "0" = the member knows of none. */
  readonly leaderId: string;
  readonly sizeBytes: number;
  readonly sizeInUseBytes: number;
  /** 0 = the member does not tell. */
  readonly quotaBytes: number;
  readonly term: number;
  readonly appliedIndex: number;
  readonly raftIndex: number;
  readonly isLearner: boolean;
  readonly errors: readonly string[];
}

interface WireStatus extends WithHeader {
  readonly version?: string;
  readonly dbSize?: string;
  readonly dbSizeInUse?: string;
  readonly dbSizeQuota?: string;
  readonly leader?: string;
  readonly raftTerm?: string;
  readonly raftIndex?: string;
  readonly raftAppliedIndex?: string;
  readonly isLearner?: boolean;
  readonly errors?: readonly string[];
}

const pulseMs = 3000;
/** The other members are looked up with one in so many pulses: once a minute. */
const pulsesPerLookup = 20;

export interface OtherConsole {
  /** The member's. */
  readonly name: string;
  /** Ends with `/console/`. */
  readonly url: string;
}

export class Session {
  readonly access: Cell<Access> = new Cell<Access>({ kind: "unknown" });
  /** Undefined before the first answer, and for users who may not ask. */
  readonly status: Cell<MemberStatus | undefined> = new Cell<MemberStatus | undefined>(undefined);
  readonly isReachable: Cell<boolean> = new Cell(true);
  readonly rights: Cell<Rights> = new Cell(allRights);
  /** Where to go on when this member does not answer. Empty when the others have no console, as Go's. */
  readonly others: Cell<readonly OtherConsole[]> = new Cell<readonly OtherConsole[]>([]);
  readonly #api: Api;
  #pulses = 0;

  constructor(api: Api) {
    this.#api = api;
    api.gateway.onTokenRefused = () => this.#signedOut({ expired: true });
  }

  /** Asks the member again and again how it is, as long as somebody looks at the page. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      if (!document.hidden) await this.look();
      await pause(pulseMs, signal);
    }
  }

  async look(): Promise<void> {
    try {
      if (this.access.value.kind === "unknown") await this.#findAccess();
      if (this.access.value.kind !== "signed-out") {
        this.status.value = readStatus(await this.#api.call<WireStatus>("maintenance/status"));
        if (this.#pulses++ % pulsesPerLookup === 0) this.others.value = await otherConsoles(this.#api);
      }
      this.isReachable.value = true;
    } catch (error) {
      // Whatever else it says, it answers.
      this.isReachable.value = !isCode(error, Code.unavailable);
    }
  }

  async #findAccess(): Promise<void> {
    const answer = await this.#api.call<WithHeader & { readonly enabled?: boolean }>("auth/status");
    this.access.value = answer.enabled === true ? { kind: "signed-out", expired: false } : { kind: "open" };
  }

  /** Throws when the member does not know the two. */
  async signIn(name: string, password: string): Promise<void> {
    const request = { name, password };
    const answer = await this.#api.call<WithHeader & { readonly token?: string }>("auth/authenticate", request);
    this.#api.gateway.token = answer.token;
    this.rights.value = await rightsOf(this.#api, name);
    this.access.value = { kind: "signed-in", user: name };
    await this.look();
  }

  /** Authentication was turned on or off: finds out who has to say who he is. */
  async lookAnew(): Promise<void> {
    this.#api.gateway.token = undefined;
    await this.#findAccess();
    this.rights.value = allRights;
    await this.look();
  }

  signOut(): void {
    this.#signedOut({ expired: false });
  }

  #signedOut({ expired }: { readonly expired: boolean }): void {
    this.#api.gateway.token = undefined;
    this.status.value = undefined;
    this.access.value = { kind: "signed-out", expired };
  }
}

async function otherConsoles(api: Api): Promise<readonly OtherConsole[]> {
  const { ownId, members } = await readMembers(api);
  if (members.length < 2 || (await api.gateway.read("console/last-hour.json")) === undefined) return [];
  return members.flatMap((member) => {
    const url = member.id === ownId ? undefined : consoleOf(member);
    return url === undefined ? [] : [{ name: nameOf(member), url }];
  });
}

export function readStatus(status: WireStatus): MemberStatus {
  return {
    version: status.version ?? "",
    memberId: status.header?.member_id ?? "0",
    leaderId: status.leader ?? "0",
    sizeBytes: Number(status.dbSize ?? 0),
    sizeInUseBytes: Number(status.dbSizeInUse ?? 0),
    quotaBytes: Number(status.dbSizeQuota ?? 0),
    term: Number(status.raftTerm ?? 0),
    appliedIndex: Number(status.raftAppliedIndex ?? 0),
    raftIndex: Number(status.raftIndex ?? 0),
    isLearner: status.isLearner === true,
    errors: status.errors ?? [],
  };
}
