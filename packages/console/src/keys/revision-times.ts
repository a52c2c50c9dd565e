/** When revisions were written. etcd stores no times; our members remember when they applied each revision. */

import { useRef } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { formatTime } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { useRequest } from "../parts/use-request.js";

/** See `packages/server/src/observability/revision-times.ts`. */
interface RevisionTime {
  readonly revision: number;
  readonly timeMs: number;
  readonly isUpperBound: boolean;
}

export interface RevisionTimes {
  /** Undefined until the member has responded. */
  readonly isOffered: boolean | undefined;
  /** In the browser's time zone; undefined when it is not known. */
  readonly textOf: (revision: number) => string | undefined;
}

const revisionsPerRequest = 100;

export function useRevisionTimes(revisions: readonly number[]): RevisionTimes {
  const words = useWords();
  const { api, preferences } = useConsole();
  const language = useCell(preferences.language);
  const known = useRef(new Map<number, RevisionTime>()).current;
  const { value } = useRequest(
    async (signal) => {
      const missing = revisions.filter((revision) => !known.has(revision));
      for (let at = 0; at < missing.length; at += revisionsPerRequest) {
        const path = `console/revision-times.json?revisions=${missing.slice(at, at + revisionsPerRequest).join()}`;
        const times = await api.gateway.read<readonly RevisionTime[]>(path, { signal });
        if (times === undefined) return false;
        for (const time of times) known.set(time.revision, time);
      }
      return known.size > 0 || undefined;
    },
    [api, revisions.join()],
  );
  return {
    isOffered: value,
    textOf: (revision) => {
      const time = known.get(revision);
      return time && words.revisionTime[time.isUpperBound ? "before" : "about"](formatTime(time.timeMs, language));
    },
  };
}
