import type { JSX } from "preact";
import { useCell } from "../basics/cell.js";
import { formatId, formatSeconds } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import type { WithHeader } from "../gateway/api.js";
import { usePolled } from "../parts/use-polled.js";

const askMs = 2000;

/** The lease that ends a key, and how long it has left. Whoever keeps it alive sets that back. */
export function LeaseFact({ id }: { readonly id: string }): JSX.Element {
  const words = useWords();
  const { api, preferences } = useConsole();
  const language = useCell(preferences.language);
  const { value, error } = usePolled<{ readonly id: string; readonly left: number }>(
    async (_, signal) => {
      const { TTL } = await api.call<WithHeader & { readonly TTL?: string }>("lease/timetolive", { ID: id }, signal);
      return { id, left: Number(TTL ?? 0) };
    },
    { pauseMs: askMs },
    [api, id],
  );
  const left = error === undefined && value?.id === id ? value.left : undefined;
  return (
    <>
      <dt>{words.lease}</dt>
      <dd>
        {formatId(id)}{" "}
        {left !== undefined && left >= 0 && (
          <span class="quiet-text">{words.timeLeft(formatSeconds(left, language))}</span>
        )}
      </dd>
    </>
  );
}
