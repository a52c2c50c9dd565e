/** A key as it is, and stays, while somebody looks at it. */

import { useEffect, useState } from "preact/hooks";
import type { ByteText } from "../basics/bytes.js";
import { pause } from "../basics/pause.js";
import { useConsole } from "../context.js";
import { type KeyValue, keyRange } from "../gateway/api.js";
import { isTemporary } from "../gateway/failure-cause.js";
import { follow, retryMs } from "../gateway/watch.js";
import type { Moment } from "./history.js";

export interface SeenKey {
  readonly isKnown: boolean;
  /** Undefined when the key is not there. */
  readonly current: KeyValue | undefined;
  /** What it was before it changed under the eyes of who looks. */
  readonly before: KeyValue | undefined;
  /** What was done to it meanwhile, the last on top; so many at most. */
  readonly changes: readonly Moment[];
  readonly error: unknown;
}

const changesMax = 1000;
const unknown: SeenKey = { isKnown: false, current: undefined, before: undefined, changes: [], error: undefined };

export function useKey(key: ByteText, at: number | undefined): SeenKey {
  const { api } = useConsole();
  const [seen, setSeen] = useState<SeenKey & { readonly key?: ByteText }>(unknown);
  const [round, setRound] = useState(0);
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const again = (): void => {
      if (!signal.aborted) setRound(round + 1);
    };
    const run = async (): Promise<void> => {
      const response = await api.range({ ...keyRange(key), revision: at }, signal);
      if (signal.aborted) return;
      const [current] = response.kvs;
      setSeen({ ...unknown, isKnown: true, current, key });
      if (at !== undefined) return;
      await follow(api, [keyRange(key)], { from: response.revision + 1, signal }, (news) => {
        // What was done to it meanwhile can no longer be told, but what it is now.
        if (news.kind === "compacted") again();
        if (news.kind !== "changes") return;
        const added = news.changes.map(({ revision, now }) => ({ revision, entry: now })).reverse();
        setSeen(({ current: before, changes: earlier }) => {
          const changes = [...added, ...earlier].slice(0, changesMax);
          return { ...unknown, isKnown: true, current: changes[0]?.entry, before, changes, key };
        });
      });
    };
    run().catch((error: unknown) => {
      if (signal.aborted) return;
      setSeen({ ...unknown, isKnown: true, error, key });
      if (isTemporary(error)) void pause(retryMs, signal).then(again);
    });
    return () => controller.abort();
  }, [api, key, at, round]);
  // For a moment after another key was chosen, the state is that of the one before.
  return seen.key === key ? seen : unknown;
}
