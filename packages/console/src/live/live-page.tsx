/** What is written and deleted while somebody looks, the last on top. */

import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { readableIn } from "../access/rights.js";
import { type ByteText, decodeText, parseKey, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatBytes, formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { prefixRange } from "../gateway/api.js";
import { type Change, follow } from "../gateway/watch.js";
import { Failure, Notice } from "../parts/notice.js";
import { addressOf, placeOf } from "../place.js";
import { DiffView } from "../values/diff-view.js";
import { joinLines } from "../values/preview.js";
import { spelledOut } from "../values/spelled-out.js";
import { hasControls } from "../values/value-kind.js";
import { ValueView } from "../values/value-view.js";

interface Seen {
  readonly change: Change;
  readonly time: string;
}

/** Older ones are forgotten. */
const keptMax = 500;

interface Live {
  /** Undefined before the first watch. */
  readonly prefix: ByteText | undefined;
  readonly seen: readonly Seen[];
  readonly total: number;
  readonly isConnected: boolean;
  readonly error: unknown;
  /** Changes from before this revision were forgotten before they could be shown. */
  readonly missedBefore: number | undefined;
}

const nothing: Live = {
  prefix: undefined,
  seen: [],
  total: 0,
  isConnected: false,
  error: undefined,
  missedBefore: undefined,
};

export function LivePage({ prefix }: { readonly prefix: ByteText }): JSX.Element {
  const words = useWords();
  const { preferences, session } = useConsole();
  const language = useCell(preferences.language);
  const isReadable = readableIn(useCell(session.rights), prefixRange(prefix)).length > 0;
  const live = useLive(prefix);
  const [frozen, setPaused] = useState<Live>();
  // Another prefix ends the pause.
  useEffect(() => setPaused(undefined), [prefix]);
  const paused = frozen?.prefix === prefix ? frozen : undefined;
  const shown = paused ?? live;
  return (
    <main class="live page" id="main">
      <h1>{words.live}</h1>
      <div class="live-bar">
        <PrefixField prefix={prefix} />
        {isReadable && (
          <>
            <button type="button" class="button" onClick={() => setPaused(paused === undefined ? live : undefined)}>
              {paused === undefined ? words.pause : words.goOn}
            </button>
            <span class={`pulse${live.isConnected && paused === undefined ? " beating" : ""}`} />
            <span class="quiet-text" role="status">
              {live.isConnected ? words.changesSeen(live.total, formatNumber(live.total, language)) : words.connecting}
            </span>
          </>
        )}
      </div>
      {!isReadable && <Notice kind="plain">{words.mayReadNothing}</Notice>}
      {live.error !== undefined && <Failure error={live.error} />}
      {live.missedBefore !== undefined && (
        <Notice kind="past">{words.missedChanges(formatNumber(live.missedBefore, language))}</Notice>
      )}
      {paused !== undefined && <Notice kind="past">{words.livePaused(Math.max(0, live.total - paused.total))}</Notice>}
      {shown.total > shown.seen.length && <Notice kind="plain">{words.liveKeepsOnly(keptMax)}</Notice>}
      {isReadable && shown.seen.length === 0 && live.error === undefined && (
        <p class="value-empty">{words.waitingForChanges}</p>
      )}
      <ol class="changes">
        {shown.seen.map((seen) => (
          <ChangeRow key={`${seen.change.revision}-${seen.change.key}`} seen={seen} />
        ))}
      </ol>
    </main>
  );
}

/** Time without typing after which the filter is applied. */
const settleMs = 300;

/** Keeps its own text, so that events that arrive while the user types do not reset it. */
function PrefixField({ prefix }: { readonly prefix: ByteText }): JSX.Element {
  const words = useWords();
  const { whereabouts } = useConsole();
  const [text, setText] = useState(showKey(prefix));
  const applied = useRef(prefix);
  useEffect(() => {
    // The address was changed by something other than this field, such as the Back button.
    if (prefix !== applied.current) setText(showKey(prefix));
    applied.current = prefix;
  }, [prefix]);
  useEffect(() => {
    const timer = setTimeout(() => {
      // A link may have changed the address already, before this page is removed.
      if (placeOf(location.hash).page !== "live") return;
      applied.current = parseKey(text);
      whereabouts.go({ page: "live", prefix: applied.current }, { replace: true });
    }, settleMs);
    return () => clearTimeout(timer);
  }, [text]);
  return (
    <label class="field inline">
      <span>{words.keyBeginsWith}</span>
      <input
        class="mono"
        value={text}
        placeholder={words.allKeys}
        spellcheck={false}
        onInput={({ currentTarget }) => setText(currentTarget.value)}
      />
    </label>
  );
}

function useLive(prefix: ByteText): Live {
  const { api, session } = useConsole();
  const rights = useCell(session.rights);
  const [live, setLive] = useState(nothing);
  const waiting = useRef({ seen: [] as Seen[], count: 0 });
  useEffect(() => {
    const controller = new AbortController();
    setLive({ ...nothing, prefix });
    waiting.current = { seen: [], count: 0 };
    let frame = 0;
    // However many come, the page is drawn once a frame.
    const draw = (): void => {
      const { seen, count } = waiting.current;
      waiting.current = { seen: [], count: 0 };
      setLive((before) => ({
        ...before,
        seen: [...seen.reverse(), ...before.seen].slice(0, keptMax),
        total: before.total + count,
      }));
    };
    void follow(api, readableIn(rights, prefixRange(prefix)), { signal: controller.signal }, (news) => {
      if (news.kind === "connected") setLive((before) => ({ ...before, isConnected: true, error: undefined }));
      if (news.kind === "interrupted") setLive((before) => ({ ...before, isConnected: false, error: news.error }));
      if (news.kind === "compacted") setLive((before) => ({ ...before, missedBefore: news.revision }));
      if (news.kind !== "changes") return;
      const time = new Date().toLocaleTimeString("en-GB");
      // Browsers draw no frames for a page that nobody sees.
      const seen = [...waiting.current.seen, ...news.changes.map((change) => ({ change, time }))].slice(-keptMax);
      waiting.current = { seen, count: waiting.current.count + news.changes.length };
      cancelAnimationFrame(frame);
      frame = requestAnimationFrame(draw);
    });
    return () => {
      cancelAnimationFrame(frame);
      controller.abort();
    };
  }, [api, prefix, rights]);
  return live.prefix === prefix ? live : nothing;
}

function ChangeRow({ seen: { change, time } }: { readonly seen: Seen }): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const [isOpen, setOpen] = useState(false);
  const { key, revision, now, before } = change;
  const kind = now === undefined ? "deleted" : now.version === 1 ? "created" : "changed";
  return (
    <li class={`change ${kind}`}>
      <button type="button" class="change-head" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        <span class="change-kind">{words.changeKinds[kind]}</span>
        <span class="change-key mono">{showKey(key)}</span>
        <span class="change-value mono">{spelledOut(glimpse(now?.value))}</span>
        <span class="change-revision">{formatNumber(revision, language)}</span>
        <time>{time}</time>
      </button>
      {isOpen && (
        <div class="change-body">
          {before === undefined && kind !== "created" ? (
            <>
              <p class="quiet-text">{words.previousUnknown}</p>
              {now !== undefined && <ValueView value={now.value} />}
            </>
          ) : (
            <DiffView before={before?.value} after={now?.value} />
          )}
          <a href={addressOf({ page: "key", key })}>{words.openKey}</a>
        </div>
      )}
    </li>
  );
}

/** The beginning of a value, on one line. */
function glimpse(value: ByteText | undefined): string {
  if (value === undefined) return "";
  const text = decodeText(value.length > 300 ? value.slice(0, 300).replace(/[\x80-\xff]+$/, "") : value);
  return text === undefined || hasControls(text) ? formatBytes(value.length) : joinLines(text);
}
