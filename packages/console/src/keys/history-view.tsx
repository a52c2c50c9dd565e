/** A key's revisions, what each of them changed, and the way back to one. */

import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { ByteText } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatBytes, formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import type { KeyValue } from "../gateway/api.js";
import { Failure } from "../parts/notice.js";
import { DiffView } from "../values/diff-view.js";
import { ValueView } from "../values/value-view.js";
import { entryBefore, type Moment, mergeMoments, type Past, readLog, stepBack } from "./history.js";
import { useRevisionTimes } from "./revision-times.js";

export interface HistoryViewProps {
  readonly name: ByteText;
  /** Undefined when the key is not there. */
  readonly current: KeyValue | undefined;
  /** What has been done to it since somebody looks at it, the last on top. */
  readonly changes: readonly Moment[];
  /** Undefined for who may not write. */
  readonly onRestore: ((entry: KeyValue) => void) | undefined;
}

export function HistoryView({ name, current, changes, onRestore }: HistoryViewProps): JSX.Element {
  const words = useWords();
  const { moments, end, error, isWaiting, more, readAll } = useHistory(name, current, changes);
  const times = useRevisionTimes(moments.map(({ revision }) => revision));
  // Who reads a difference keeps it, whatever is written meanwhile.
  const [chosen, choose] = useState(current?.modRevision);
  const shown = moments.find(({ revision }) => revision === chosen) ?? moments[0];
  return (
    <section class="history">
      <div class="history-list">
        <ol aria-label={words.history}>
          {moments.map((moment) => (
            <li key={moment.revision}>
              <MomentButton
                moment={moment}
                time={times.textOf(moment.revision)}
                isShown={moment === shown}
                onClick={() => choose(moment.revision)}
              />
            </li>
          ))}
        </ol>
        {error !== undefined && <Failure error={error} />}
        {isWaiting && <p class="quiet-text">{words.loading}</p>}
        {!isWaiting && end === undefined && (
          <button type="button" class="button" onClick={more}>
            {words.older}
          </button>
        )}
        {end === "compacted" && <p class="quiet-text">{words.restCompacted}</p>}
        {end === "created" && readAll !== undefined && (
          <>
            <button type="button" class="button" onClick={readAll}>
              {words.earlierLives}
            </button>
            <p class="hint">{words.earlierLivesCost}</p>
          </>
        )}
        {times.isOffered !== undefined && (
          <p class="hint">{times.isOffered ? words.timesApproximate : words.noTimes}</p>
        )}
      </div>
      {shown === undefined && !isWaiting && error === undefined && <p class="value-empty">{words.nothingRemembered}</p>}
      {shown !== undefined && <Comparison {...{ moments, shown, onRestore, current, isWaiting }} />}
    </section>
  );
}

interface History extends Past {
  readonly error: unknown;
  readonly isWaiting: boolean;
  readonly more: () => void;
  /** Asks the log of all changes; undefined once that was done. */
  readonly readAll: (() => void) | undefined;
}

function useHistory(name: ByteText, now: KeyValue | undefined, changes: readonly Moment[]): History {
  const { api } = useConsole();
  // The way back begins at what it was when the history was opened; later changes come by themselves.
  const [current] = useState(now);
  const [first] = useState<Past>({
    moments: current === undefined ? [] : [{ revision: current.modRevision, entry: current }],
    end: current === undefined ? "created" : undefined,
  });
  const [past, setPast] = useState(first);
  const [task, setTask] = useState<"step" | "log" | undefined>(current === undefined ? "log" : "step");
  const [error, setError] = useState<unknown>();
  const [logState, setLogState] = useState<"unread" | "asked" | "read">("unread");
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const fail = (caught: unknown): void => {
      if (!signal.aborted) setError(caught);
    };
    const last = past.moments.at(-1)?.entry;
    if (task === "log") {
      setLogState("asked");
      readLog(api, name, signal, (log) => {
        setLogState("read");
        setPast(({ moments }) => ({ moments: mergeMoments(moments, log.moments), end: log.end }));
      }).catch(fail);
    } else if (task === "step" && last !== undefined) {
      const report = (moment: Moment): void => {
        if (!signal.aborted) setPast(({ moments, end }) => ({ moments: [...moments, moment], end }));
      };
      stepBack(api, last, signal, report).then((end) => {
        setPast(({ moments }) => ({ moments, end }));
        setTask(undefined);
      }, fail);
    }
    return () => controller.abort();
  }, [api, name, task]);
  return {
    moments: mergeMoments(changes, past.moments),
    end: past.end,
    error,
    isWaiting: (task === "step" || logState === "asked") && error === undefined,
    more: () => setTask("step"),
    readAll: logState !== "unread" ? undefined : () => setTask("log"),
  };
}

interface MomentButtonProps {
  readonly moment: Moment;
  readonly time: string | undefined;
  readonly isShown: boolean;
  readonly onClick: () => void;
}

function MomentButton({ moment: { revision, entry }, time, isShown, onClick }: MomentButtonProps): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const kind = entry === undefined ? "deleted" : entry.version === 1 ? "created" : "changed";
  return (
    <button type="button" class="moment" aria-pressed={isShown} onClick={onClick}>
      <b>{formatNumber(revision, language)}</b>
      <span class={kind}>{words.changeKinds[kind]}</span>
      <span class="quiet-text">{entry !== undefined && formatBytes(entry.value.length)}</span>
      {time !== undefined && <span class="moment-time">{time}</span>}
    </button>
  );
}

interface ComparisonProps {
  readonly moments: readonly Moment[];
  readonly shown: Moment;
  readonly current: KeyValue | undefined;
  readonly onRestore: ((entry: KeyValue) => void) | undefined;
  /** There may be older ones than `moments`. */
  readonly isWaiting: boolean;
}

/** One revision beside another; at first, beside the one before it. */
function Comparison({ moments, shown, current, onRestore, isWaiting }: ComparisonProps): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const [other, setOther] = useState("before");
  const before =
    other === "before"
      ? entryBefore(moments, shown)
      : moments.find(({ revision }) => String(revision) === other)?.entry;
  const { entry } = shown;
  // Restoring a deletion would do nothing, so the value that it deleted is offered.
  const restorable = entry ?? entryBefore(moments, shown);
  const isNow = entry !== undefined && entry.modRevision === current?.modRevision;
  return (
    <div class="comparison">
      <div class="actions">
        <h2>{words.atRevision(formatNumber(shown.revision, language))}</h2>
        <label class="tick">
          {words.comparedWith}
          <select value={other} onChange={({ currentTarget }) => setOther(currentTarget.value)}>
            <option value="before">{words.theOneBefore}</option>
            {moments.map(({ revision }) => (
              <option key={revision} value={revision}>
                {formatNumber(revision, language)}
              </option>
            ))}
          </select>
        </label>
        {onRestore !== undefined && typeof restorable === "object" && !isNow && (
          <button type="button" class="button" onClick={() => onRestore(restorable)}>
            {entry === undefined ? words.restoreDeleted : words.restore}
          </button>
        )}
      </div>
      {before !== "unknown" ? (
        <DiffView before={before?.value} after={entry?.value} isSplit={true} />
      ) : (
        <>
          <p class="quiet-text">{isWaiting ? words.loading : words.previousUnknown}</p>
          {!isWaiting && entry !== undefined && <ValueView value={entry.value} />}
        </>
      )}
    </div>
  );
}
