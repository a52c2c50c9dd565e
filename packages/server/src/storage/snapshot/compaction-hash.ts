/** Computes the hash of a compaction from the roots before and after it, so that no removal of history waits for it. */

import type { Budget, DetachedHash, HeldState, Task } from "@etcd-ts/store";
import { isTombstoneKey, readMain, readSub, revisionKeySize, writeRevisionKey } from "@etcd-ts/store/rows";
import { type PinnedDatabase, tableNames } from "../../database.js";
import type { Clock, Logger } from "../../env.js";
import { backgroundPauseMs } from "../../scheduler/background-pause.js";
import { deferred, unitSlices } from "../../scheduler/slices.js";
import type { BufferedBackend } from "../backend/buffered-backend.js";
import { Pin } from "./pin.js";
import type { Readers } from "./readers.js";

export interface CompactionHashParts {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly readers: Readers;
  readonly backend: BufferedBackend;
}

/** The hash is given up if its compaction has not ended when the next hash is due. */
const compactionMsMax = 3_600_000;
/**
 * All members hash at once, and nobody waits for it, so each slice is followed by a pause. The pauses end after this time,
 * and on a disk that is short of space, because the hash would otherwise be given up.
 */
const pausesForMs = compactionMsMax / 6;
const keyTable = tableNames.indexOf("key");

/** Never rejects. A hash that is given up is left out of the members' comparison, and a read reports damage by itself. */
export async function hashCompaction(parts: CompactionHashParts, hash: DetachedHash): Promise<void> {
  const { clock, logger, readers } = parts;
  const beganMs = clock.now();
  const fields = { "compact-revision": hash.revision };
  try {
    await readers.run("compaction", ({ signal }) => readRoots(parts, hash, signal));
    logger.log("info", "finished compaction hash", {
      ...fields,
      took: `${((clock.now() - beganMs) / 1000).toFixed(3)}s`,
    });
  } catch (error) {
    logger.log("warn", "gave up compaction hash", { ...fields, error: String(error) });
  } finally {
    hash.end();
  }
}

async function readRoots(
  { clock, backend, readers }: CompactionHashParts,
  hash: DetachedHash,
  signal: AbortSignal,
): Promise<void> {
  const pins: Pin[] = [];
  const check = (): void => {
    signal.throwIfAborted();
    for (const pin of pins) pin.check();
  };
  const inSlices = async (makeTask: (budget: Budget) => Task<boolean>, yieldsForMs = 0): Promise<boolean> => {
    const yieldsUntilMs = clock.now() + yieldsForMs;
    const slice = unitSlices(makeTask);
    for (; ; await deferred(clock)) {
      check();
      const beganMs = clock.now();
      const result = slice();
      if (result !== undefined) return result;
      const pauseMs =
        beganMs < yieldsUntilMs && readers.hasRoom() ? backgroundPauseMs("step", clock.now() - beganMs) : 0;
      if (pauseMs > 0) await new Promise<void>((resolve) => clock.setTimer(pauseMs, resolve));
    }
  };
  const holdState = async (): Promise<HeldState> => {
    // A compaction's deletions do not advance the applied index, so waiting for an index would miss them.
    await backend.flush();
    check();
    const pinned = await backend.pinDurable(0);
    const pin = new Pin(clock, pinned, signal);
    pins.push(pin);
    check();
    pin.allow(compactionMsMax);
    return stateOf(pinned);
  };
  try {
    // The entry that has asked for the compaction ends first.
    await deferred(clock);
    await inSlices((budget) => hash.prepareTask(budget));
    const before = await holdState();
    await new Promise<void>((resolve) => hash.compact(resolve));
    const after = await holdState();
    if (!(await inSlices((budget) => hash.hashTask({ before, after }, budget), pausesForMs)))
      throw new Error("the compaction was not finished");
  } finally {
    for (const pin of pins) pin.release();
  }
}

function stateOf(pinned: PinnedDatabase): HeldState {
  return {
    get: (bucket, key) => pinned.get(tableNames.indexOf(bucket), key),
    scanRecords: (loMain, loSub, hiMain, visit) =>
      pinned.scan(keyTable, revisionKey(loMain, loSub), revisionKey(hiMain, 0), (key, value, checksum) =>
        visit(readMain(key), readSub(key), isTombstoneKey(key), value, checksum),
      ),
  };
}

function revisionKey(main: number, sub: number): Uint8Array {
  const key = new Uint8Array(revisionKeySize);
  writeRevisionKey(key, main, sub, false);
  return key;
}
