/**
 * A founder without data cannot know whether its cluster is new or has lost its volumes. So it founds an empty cluster only
 * if its backup store has no history, or `--abandon-history` names them all. The new cluster's first backup adds a history,
 * so that flag acts only once, whatever the clocks show.
 */

import { waitingToJoin } from "@etcd-ts/api";
import type { MemberConfig } from "../config/member-config.js";
import type { Env, Timer } from "../env.js";

export interface BackupGuardPorts {
  /** The ids of the histories in the store. It has its own time limit. */
  listHistories(signal: AbortSignal): Promise<readonly string[]>;
  /** Gets what the process waits for, in words that anybody may read. */
  onHeld(description: string, facts: { readonly hasBackups: boolean }): void;
}

interface Objection {
  /** It names neither the store nor its error. */
  readonly reason: string;
  readonly fields: { readonly advice: string; readonly error?: string };
}

/** A listing that takes longer goes on, but the founder says that it waits. */
const patienceMs = 3000;
const listingIntervalMs = 3000;
const reminderMs = 30_000;

const unreadable: Objection = {
  reason: "its backup store does not respond, and may have the backups of a cluster",
  fields: {
    advice:
      "mount the store, or make it readable and writable; if this is certainly a new cluster, start it once without backups",
  },
};

/** A founder with `--restore-from` never starts empty, a member in memory is a new cluster at each start, and a replica founds none. */
export function needsBackupGuard(config: MemberConfig): boolean {
  return Boolean(config.backupUrl || config.backupDir) && !config.restoreFrom && !config.memory && !config.replica;
}

export class BackupGuard {
  readonly #env: Pick<Env, "clock" | "logger">;
  readonly #abandoned: readonly string[];
  readonly #ports: BackupGuardPorts;
  readonly #closing = new AbortController();
  #listing: Promise<void> | undefined;
  #objection: Objection | undefined = unreadable;
  #listAt = Number.NEGATIVE_INFINITY;
  #logged = { reason: "", atMs: 0 };

  constructor(env: Pick<Env, "clock" | "logger">, abandoned: readonly string[], ports: BackupGuardPorts) {
    this.#env = env;
    this.#abandoned = abandoned;
    this.#ports = ports;
  }

  /** Whether the store allows an empty cluster. It resolves within seconds, even if the store hangs, and never rejects. */
  async allowsFounding(): Promise<boolean> {
    const { clock } = this.#env;
    if (this.#listing === undefined && clock.now() >= this.#listAt) this.#listing = this.#list();
    let timer: Timer | undefined;
    const isLate = await new Promise<boolean>((resolve) => {
      timer = clock.setTimer(patienceMs, () => resolve(true));
      void Promise.resolve(this.#listing).then(() => resolve(false));
    });
    timer?.cancel();
    if (isLate) this.#objection ??= unreadable;
    return this.#objection === undefined;
  }

  /** Tells the operator why `allowsFounding` has refused, and returns that reason. */
  reportWait(): string {
    const { clock, logger } = this.#env;
    const { reason, fields } = this.#objection ?? unreadable;
    this.#ports.onHeld(`${waitingToJoin} (${reason})`, { hasBackups: reason !== unreadable.reason });
    if (reason !== this.#logged.reason || clock.now() >= this.#logged.atMs + reminderMs) {
      this.#logged = { reason, atMs: clock.now() };
      logger.log("warn", "this member has no data, and waits instead of founding an empty cluster", {
        reason,
        ...fields,
      });
    }
    return reason;
  }

  close(): void {
    this.#closing.abort();
  }

  async #list(): Promise<void> {
    this.#objection = await this.#ports.listHistories(this.#closing.signal).then(
      (ids) => (ids.every((id) => this.#abandoned.includes(id)) ? undefined : objectionTo(ids)),
      (error: unknown) => ({ ...unreadable, fields: { ...unreadable.fields, error: String(error) } }),
    );
    this.#listAt = this.#env.clock.now() + listingIntervalMs;
    this.#listing = undefined;
  }
}

function objectionTo(ids: readonly string[]): Objection {
  const list = ids.toSorted().join(",");
  return {
    reason: `its backup store has the backups of a cluster, in history ${list}`,
    fields: {
      advice:
        "if the data are on a volume that is not mounted, mount it, and if other members have them, start those. " +
        `Otherwise start all founders with --restore-from to restore the backups, or with --abandon-history=${list} to begin anew`,
    },
  };
}
