/** A key as it is, and stays, while somebody looks at it. */

import { useEffect, useState } from "preact/hooks";
import type { ByteText } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { pause } from "../basics/pause.js";
import { covers } from "../basics/ranges.js";
import { useConsole } from "../context.js";
import { keyRange } from "../gateway/api.js";
import { isTemporary } from "../gateway/failure-cause.js";
import { follow, retryMs } from "../gateway/watch.js";
import { afterChanges, type SeenKey, unknownKey } from "./seen-key.js";

export function useKey(key: ByteText, at: number | undefined): SeenKey {
  const { api, session } = useConsole();
  const isReadable = covers(useCell(session.rights).readable, keyRange(key));
  const [seen, setSeen] = useState<SeenKey & { readonly key?: ByteText }>(unknownKey);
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
      setSeen({ ...unknownKey, isKnown: true, current, key });
      if (at !== undefined) return;
      await follow(api, [keyRange(key)], { from: response.revision + 1, signal }, (news) => {
        // What was done to it meanwhile can no longer be told, but what it is now.
        if (news.kind === "compacted") again();
        else if (news.kind === "changes") setSeen((before) => afterChanges(before, news.changes));
        else setSeen((before) => ({ ...before, isInterrupted: news.kind === "interrupted" }));
      });
    };
    run().catch((error: unknown) => {
      if (signal.aborted) return;
      setSeen({ ...unknownKey, isKnown: true, error, key });
      if (isTemporary(error)) void pause(retryMs, signal).then(again);
    });
    return () => controller.abort();
  }, [api, key, at, isReadable, round]);
  // For a moment after another key was chosen, the state is that of the one before.
  return seen.key === key ? seen : unknownKey;
}
