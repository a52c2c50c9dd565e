/** The difference between two values. It says "No difference" only if their bytes are equal. */

import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { ByteText } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { useMedia } from "../parts/use-media.js";
import { diffRows } from "./diff-rows.js";
import { DiffText } from "./diff-text.js";
import type { KubernetesDecoder } from "./kubernetes-envelope.js";
import type { DiffLine } from "./text-diff.js";
import { useKubernetesDecoder } from "./use-kubernetes-decoder.js";
import { commonEnds, type DiffFormat, diffFormats, diffValues } from "./value-diff.js";

export interface DiffViewProps {
  /** Undefined when the key does not exist. */
  readonly before: ByteText | undefined;
  readonly after: ByteText | undefined;
  /** Old and new side by side, where there is room. */
  readonly isSplit?: boolean;
}

/** Rows rendered at first, and added by each "Show more". */
const pageRows = 500;

export function DiffView({ before, after, isSplit = false }: DiffViewProps): JSX.Element {
  const words = useWords();
  const [old, now] = [before ?? "", after ?? ""];
  const decode = useKubernetesDecoder(old, now);
  const formats = useMemo(() => diffFormats(old, now, decode), [old, now, decode]);
  const [chosen, choose] = useState<DiffFormat>();
  const format = chosen !== undefined && formats.includes(chosen) ? chosen : (formats[0] ?? "bytes");
  if (before === after) return <p class="value-empty">{words.sameText}</p>;
  return (
    <div class="value">
      <div class="value-bar">
        <fieldset class="choices" aria-label={words.showAs}>
          {formats.map((each) => (
            <button type="button" key={each} aria-pressed={each === format} onClick={() => choose(each)}>
              {words.looks[each]}
            </button>
          ))}
        </fieldset>
        <Summary before={before} after={after} />
      </div>
      {old !== now && <DiffTable before={old} after={now} format={format} decode={decode} isSplit={isSplit} />}
    </div>
  );
}

function Summary({ before, after }: DiffViewProps): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const size = (value: ByteText | undefined): string =>
    value === undefined ? words.noKey : words.byteCount(value.length, formatNumber(value.length, language));
  const notes = [`${size(before)} → ${size(after)}`];
  if (before && after) {
    notes.push(words.firstDifference(formatNumber(commonEnds(before, after).prefix, language)));
    if (before.endsWith("\n") !== after.endsWith("\n")) {
      notes.push(after.endsWith("\n") ? words.finalNewlineAdded : words.finalNewlineRemoved);
    }
  }
  return <span class="hint diff-summary">{notes.join(", ")}</span>;
}

interface DiffTableProps {
  readonly before: ByteText;
  readonly after: ByteText;
  readonly format: DiffFormat;
  readonly decode: KubernetesDecoder;
  readonly isSplit: boolean;
}

function DiffTable({ before, after, format, decode, isSplit }: DiffTableProps): JSX.Element {
  const words = useWords();
  const isWide = useMedia("(min-width: 1200px)");
  const [isFolded, setFolded] = useState(true);
  const [limit, setLimit] = useState(pageRows);
  const lines = useMemo(() => diffValues(before, after, format, decode), [before, after, format, decode]);
  const rows = useMemo(() => diffRows(lines, { isFolded }), [lines, isFolded]);
  const Pair = isSplit && isWide && format !== "bytes" ? SplitPair : UnifiedPair;
  return (
    <table class="diff">
      <caption class="unseen">{words.difference}</caption>
      <tbody>
        {rows
          .slice(0, limit)
          .map((row, index) =>
            row.kind === "gap" ? (
              <Gap key={index} label={words.unchangedLines(row.count)} onClick={() => setFolded(false)} />
            ) : (
              <Pair key={index} old={row.old} now={row.now} />
            ),
          )}
        {rows.length > limit && (
          <Gap label={words.moreLines(rows.length - limit)} onClick={() => setLimit(limit + pageRows)} />
        )}
      </tbody>
    </table>
  );
}

function Gap({ label, onClick }: { readonly label: string; readonly onClick: () => void }): JSX.Element {
  return (
    <tr class="gap">
      <td colSpan={4}>
        <button type="button" onClick={onClick}>
          {label}
        </button>
      </td>
    </tr>
  );
}

interface PairProps {
  readonly old: DiffLine | undefined;
  readonly now: DiffLine | undefined;
}

const marks = { same: " ", removed: "−", added: "+" } as const;

function UnifiedPair({ old, now }: PairProps): JSX.Element {
  const row = (line: DiffLine, other: DiffLine | undefined): JSX.Element => (
    <tr class={line.kind}>
      <td class="line-number">{line.before}</td>
      <td class="line-number">{line.after}</td>
      <td class="diff-mark">{marks[line.kind]}</td>
      <td class="diff-text">
        <DiffText text={line.text} other={other?.text} />
      </td>
    </tr>
  );
  return (
    <>
      {old !== undefined && row(old, now)}
      {now !== undefined && now !== old && row(now, old)}
    </>
  );
}

function SplitPair({ old, now }: PairProps): JSX.Element {
  const cell = (line: DiffLine | undefined, other: DiffLine | undefined): JSX.Element => (
    <td class={`diff-text ${line?.kind ?? "nothing"}`}>
      {line !== undefined && <DiffText text={line.text} other={other?.text} />}
    </td>
  );
  return (
    <tr class="pair">
      <td class="line-number">{old?.before}</td>
      {cell(old, now)}
      <td class="line-number">{now?.after}</td>
      {cell(now, old)}
    </tr>
  );
}
