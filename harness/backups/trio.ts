/** Three members in this process, whose leader changes only when it is asked to or stops. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../cluster/cluster.js";
import { freePort } from "../ports.js";
import { Subject } from "./subject.js";

type Flags = Readonly<Record<string, string>>;

export class Trio {
  readonly #flags = new Map<Subject, Flags>();

  get members(): readonly Subject[] {
    return [...this.#flags.keys()];
  }

  /** `more` has further flags for each member. */
  async start(root: string, more: readonly Flags[] = []): Promise<void> {
    const urls: string[] = [];
    while (urls.length < 3) urls.push(`http://127.0.0.1:${await freePort()}`);
    const shared = { "initial-cluster": urls.map((url, i) => `m${i}=${url}`).join(), "election-timeout": "1000" };
    const starting = urls.map(async (url, i) => {
      const flags = {
        ...shared,
        ...more[i],
        name: `m${i}`,
        "listen-peer-urls": url,
        "initial-advertise-peer-urls": url,
      };
      this.#flags.set(await Subject.start("ours", join(root, `m${i}`), flags), flags);
    });
    await Promise.all(starting);
  }

  /** Waits until all members know the same leader. */
  leader(): Promise<Subject> {
    return until("leader", 60_000, async () => {
      const statuses = await Promise.all(this.members.map(({ client }) => client.maintenance.status()));
      const at = statuses.findIndex(({ header }) => statuses.every(({ leader }) => leader === header.memberId));
      return this.members[at];
    });
  }

  async moveLeader(target: Subject): Promise<void> {
    const { header } = await target.client.maintenance.status();
    await (await this.leader()).client.maintenance.moveLeader(header.memberId);
  }

  /** A crash loses the journal. */
  async restart(member: Subject, { keepsJournal }: { readonly keepsJournal: boolean }): Promise<void> {
    await member.stop();
    if (!keepsJournal) rmSync(join(member.dataDirectory, "member/journal"), { force: true });
    await member.start(this.#flags.get(member));
  }

  async stop(): Promise<void> {
    // One at a time, so that a leader never waits to hand over to a member that is stopping.
    for (const member of this.members) await member.stop();
  }
}
