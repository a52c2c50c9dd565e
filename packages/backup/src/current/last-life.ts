/** What a store shows of a cluster that seems to have lost its quorum. A majority that is only cut off goes on writing here. */

import type { Signal } from "../object-store.js";
import type { Repository } from "../repository.js";
import { silenceMs } from "./keeper.js";
import { readSignOfLife } from "./objects.js";
import { readStanding } from "./standing.js";

/** Returns the current history and its last revision, or undefined if that is not this cluster's. */
export async function lastLifeOf(
  repository: Repository,
  { clusterId, nowMs }: { readonly clusterId: bigint; readonly nowMs: number },
  signal: Signal,
): Promise<{ readonly history: string; readonly revision: number; readonly showsLife: boolean } | undefined> {
  const { current } = await readStanding(repository, signal);
  if (current?.clusterId !== clusterId) return undefined;
  const sign = await readSignOfLife(repository.store, current.id, signal);
  // A writer whose clock was far ahead must not hold up a recovery until that time has come.
  const showsLife = sign?.isRepeated === true && Math.abs(nowMs - sign.timeMs) < silenceMs;
  return { history: current.id, revision: Math.max(current.newest.last, sign?.revision ?? 0), showsLife };
}
