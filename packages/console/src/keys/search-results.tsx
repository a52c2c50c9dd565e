import type { ComponentChildren, JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { type ByteText, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Failure } from "../parts/notice.js";
import { VirtualRows } from "../parts/virtual-rows.js";
import { addressOf, type Place } from "../place.js";
import { spelledOut } from "../values/spelled-out.js";
import { type SearchState, type SearchTarget, search } from "./search.js";

export type { SearchTarget };

export interface SearchResultsProps {
  readonly needle: ByteText;
  readonly target: SearchTarget;
  readonly at: number | undefined;
  readonly place: Place;
}

/** As in the style sheet; a value's excerpt has a line of its own. */
const rowHeights: Readonly<Record<SearchTarget, number>> = { key: 28, value: 48 };

/** Whoever still types is not searched for. */
const settleMs = 250;

export function SearchResults({ needle, target, at, place }: SearchResultsProps): JSX.Element {
  const words = useWords();
  const { api, preferences, session } = useConsole();
  const { readable } = useCell(session.rights);
  const language = useCell(preferences.language);
  const [state, setState] = useState<SearchState>();
  const [error, setError] = useState<unknown>();
  const revision = useCell(api.position)?.revision ?? 0;
  const [round, setRound] = useState(0);
  const searchedRevision = useMemo(() => revision, [needle, target, at, readable, round]);
  const isStale = at === undefined && state !== undefined && state.state !== "running" && revision > searchedRevision;
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    setState(undefined);
    setError(undefined);
    const timer = setTimeout(() => {
      const query = { needle, target, ranges: readable, revision: at };
      search((asked) => api.range(asked, signal), query, signal, setState).catch((caught: unknown) => {
        if (!signal.aborted) setError(caught);
      });
    }, settleMs);
    return () => {
      clearTimeout(timer);
      controller.abort();
    };
  }, [api, needle, target, at, readable, round]);
  const found = state?.found ?? [];
  const row = (index: number): ComponentChildren => {
    const { key = "", excerpt = "" } = found[index] ?? {};
    const isCurrent = place.page === "key" && place.key === key;
    return (
      <a key={key} class={`tree-row found${isCurrent ? " current" : ""}`} href={addressOf({ page: "key", key, at })}>
        <span class="tree-label">{showKey(key)}</span>
        {target === "value" && <span class="excerpt">{spelledOut(excerpt)}</span>}
      </a>
    );
  };
  return (
    <>
      {error !== undefined && <Failure error={error} />}
      <p class="search-state" role="status">
        {state === undefined
          ? words.searching
          : words.searchState(
              found.length,
              formatNumber(found.length, language),
              formatNumber(state.searched, language),
              formatNumber(state.total, language),
            )}
        {state?.state === "full" && ` ${words.searchFull}`}
        {isStale && (
          <span class="not-live warned">
            {words.searchNotLive}{" "}
            <button type="button" class="link" onClick={() => setRound(round + 1)}>
              {words.refresh}
            </button>
          </span>
        )}
      </p>
      <VirtualRows count={found.length} rowHeight={rowHeights[target]} row={row} attributes={{ class: "tree" }} />
    </>
  );
}
