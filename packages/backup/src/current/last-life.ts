/**
 * What a store shows of a cluster that seems to have lost its quorum. A majority that is only cut off goes on writing its
 * sign of life there. The writer's clock may be wrong, so only a change of the sign counts, and never the time in it.
 */

import type { RecoveryFacts } from "@etcd-ts/api";
import type { Signal } from "../object-store.js";
import type { Repository } from "../repository.js";
import { silenceMs } from "./keeper.js";
import { readSignOfLife } from "./objects.js";
import { readStanding } from "./standing.js";

type Backups = NonNullable<RecoveryFacts["backups"]>;

/** The times are monotonic milliseconds. */
interface Sighting {
  readonly token: string;
  readonly firstSeenAt: number;
  readonly lastSeenAt: number;
  /** Whether it has replaced a sign that was seen shortly before. */
  readonly isChange: boolean;
}

export class LifeObserver {
  readonly #repository: Repository;
  #sighting: Sighting | undefined;

  constructor(repository: Repository) {
    this.#repository = repository;
  }

  /** Returns the current history and its last revision, or undefined if that is not this cluster's. */
  async look(
    { clusterId, clock }: { readonly clusterId: bigint; readonly clock: { now(): number } },
    signal: Signal,
  ): Promise<Backups | undefined> {
    const { current } = await readStanding(this.#repository, signal);
    if (current?.clusterId !== clusterId) return undefined;
    const sign = await readSignOfLife(this.#repository.store, current.id, signal);
    const life = sign?.isRepeated === true ? this.#lifeShownBy(sign.token, clock.now()) : "silent";
    return { history: current.id, revision: Math.max(current.newest.last, sign?.revision ?? 0), life };
  }

  #lifeShownBy(token: string, nowMs: number): Backups["life"] {
    const earlier = this.#sighting;
    const isWatched = earlier !== undefined && nowMs - earlier.lastSeenAt < silenceMs;
    const { firstSeenAt, isChange } = earlier?.token === token ? earlier : { firstSeenAt: nowMs, isChange: isWatched };
    this.#sighting = { token, firstSeenAt, lastSeenAt: nowMs, isChange };
    if (nowMs - firstSeenAt >= silenceMs) return "silent";
    return isChange ? "alive" : "undecided";
  }
}
