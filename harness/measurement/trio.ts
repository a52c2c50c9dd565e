/** Three members on this machine, measured as one server: loads go to the leader, costs are those of all. */

import { Member, type MemberOptions } from "../member.js";
import { freePort } from "../ports.js";

export interface TrioOptions extends Omit<MemberOptions, "clientPort"> {
  /** With `https`, the flags name the peers' certificates. */
  readonly peerScheme?: "http" | "https";
}

const pollMs = 10;
const waitMaxMs = 120_000;

export class Trio {
  #members: readonly Member[];
  #leader: Member;

  private constructor(members: readonly Member[], leader: Member) {
    this.#members = members;
    this.#leader = leader;
  }

  /** Starts three members and waits until one leads. */
  static async start(options: TrioOptions): Promise<Trio> {
    const places = await Promise.all(
      ["a", "b", "c"].map(async (letter) => ({ name: `${options.name}-${letter}`, port: await freePort() })),
    );
    const urlOf = (port: number): string => `${options.peerScheme ?? "http"}://127.0.0.1:${port}`;
    const cluster = places.map(({ name, port }) => `${name}=${urlOf(port)}`).join();
    const starting = places.map(({ name, port }) => {
      const url = urlOf(port);
      const urls = ["--listen-peer-urls", url, "--initial-advertise-peer-urls", url, "--initial-cluster", cluster];
      return Member.start({ ...options, name, peerPort: port, flags: [...urls, ...(options.flags ?? [])] });
    });
    const started = await Promise.allSettled(starting);
    const members = started.flatMap((outcome) => (outcome.status === "fulfilled" ? [outcome.value] : []));
    try {
      for (const outcome of started) if (outcome.status === "rejected") throw outcome.reason;
      return new Trio(members, await leaderOf(members));
    } catch (error) {
      await Promise.all(members.map((member) => member.close()));
      throw error;
    }
  }

  get members(): readonly Member[] {
    return this.#members;
  }

  /** As of the start or the last `findLeader`. */
  get leader(): Member {
    return this.#leader;
  }

  get host(): string {
    return this.#leader.host;
  }

  get port(): number {
    return this.#leader.port;
  }

  get followers(): readonly Member[] {
    return this.members.filter((member) => member !== this.#leader);
  }

  cpuSeconds(): number {
    return this.members.reduce((sum, member) => sum + member.cpuSeconds(), 0);
  }

  rssBytes(): number {
    return this.members.reduce((sum, member) => sum + member.rssBytes(), 0);
  }

  get(path: string): ReturnType<Member["get"]> {
    return this.#leader.get(path);
  }

  /** Waits until a member leads, which `leader` is from then on. */
  async findLeader(): Promise<Member> {
    this.#leader = await leaderOf(this.members);
    return this.#leader;
  }

  async term(): Promise<number> {
    return until("a term", async () => (await statusOf(await this.findLeader())).term);
  }

  idOf(member: Member): Promise<bigint> {
    return until(`the id of ${member.name}`, async () => (await statusOf(member)).id);
  }

  /** Closes a follower for good. The caller removes it from the cluster. */
  async drop(member: Member): Promise<void> {
    this.#members = this.#members.filter((other) => other !== member);
    await member.close();
  }

  /** Takes over a member that has joined the cluster. */
  adopt(member: Member): void {
    this.#members = [...this.#members, member];
  }

  /** Waits until a member has applied all that the leader has now. */
  async caughtUp(member: Member): Promise<void> {
    const goal = (await statusOf(this.#leader)).appliedIndex;
    await until(`${member.name} has applied ${goal}`, async () => {
      return (await statusOf(member)).appliedIndex >= goal ? true : undefined;
    });
  }

  async close(): Promise<void> {
    await Promise.all(this.members.map((member) => member.close()));
  }
}

function leaderOf(members: readonly Member[]): Promise<Member> {
  return until("a leader", async () => {
    for (const member of members) if ((await statusOf(member)).isLeader) return member;
    return undefined;
  });
}

interface Status {
  readonly isLeader: boolean;
  readonly appliedIndex: number;
  /** This and the term are absent if the member did not respond. */
  readonly id?: bigint;
  readonly term?: number;
}

/** By a call as clients make it: what looking costs is part of what is measured next. */
async function statusOf(member: Member): Promise<Status> {
  const response = await member.post("/v3/maintenance/status", "{}");
  if (response?.status !== 200) return { isLeader: false, appliedIndex: 0 };
  const { header, leader, raftAppliedIndex, raftTerm } = JSON.parse(response.body) as {
    readonly header: { readonly member_id: string };
    readonly leader?: string;
    readonly raftAppliedIndex?: string;
    readonly raftTerm?: string;
  };
  return {
    isLeader: leader === header.member_id,
    appliedIndex: Number(raftAppliedIndex ?? 0),
    id: BigInt(header.member_id),
    term: Number(raftTerm ?? 0),
  };
}

async function until<T>(what: string, ask: () => Promise<T | undefined>): Promise<T> {
  const deadline = performance.now() + waitMaxMs;
  for (;;) {
    const response = await ask();
    if (response !== undefined) return response;
    if (performance.now() > deadline) throw new Error(`not in ${waitMaxMs} ms: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, pollMs));
  }
}
