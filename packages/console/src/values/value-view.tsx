/** Shows a value as what it seems to be, or as what somebody rather wants to see. */

import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { type ByteText, decodeText } from "../basics/bytes.js";
import { useWords } from "../context.js";
import { hexDump } from "./hex.js";
import { jsonText, type Piece, yamlText } from "./highlight.js";
import { formatJson } from "./json-text.js";
import type { KubernetesDecoder } from "./kubernetes-envelope.js";
import { useKubernetesDecoder } from "./use-kubernetes-decoder.js";
import { kindOf, type ValueKind } from "./value-kind.js";

/** How a value may be looked at. `text` is as it is stored. */
type Look = ValueKind;

/** Characters shown and coloured at once: a browser takes seconds to lay out a megabyte of text. */
const shownMax = 50_000;
/** Bytes shown of those that are no text; the whole can be downloaded. */
const dumpedMax = 64 * 1024;

export function ValueView({ value }: { readonly value: ByteText }): JSX.Element {
  const words = useWords();
  const kind = useMemo(() => kindOf(value), [value]);
  const [chosen, choose] = useState<Look>();
  const [isWrapped, setWrapped] = useState(true);
  /** The value of which somebody wanted to see everything. */
  const [whole, setWhole] = useState<ByteText>();
  const looks = looksOf(kind);
  const look = chosen !== undefined && looks.includes(chosen) ? chosen : kind;
  const decode = useKubernetesDecoder(value);
  const text = useMemo(() => textOf(value, look, decode), [value, look, decode]);
  const isCut = text.length > shownMax && whole !== value;
  const pieces = useMemo(() => piecesOf(isCut ? text.slice(0, shownMax) : text, look), [text, look, isCut]);
  return (
    <div class="value">
      <div class="value-bar">
        <fieldset class="choices" aria-label={words.showAs}>
          {looks.map((each) => (
            <button type="button" key={each} aria-pressed={each === look} onClick={() => choose(each)}>
              {words.looks[each]}
            </button>
          ))}
        </fieldset>
        <label class="tick">
          <input type="checkbox" checked={isWrapped} onChange={() => setWrapped(!isWrapped)} />
          {words.wrapLines}
        </label>
      </div>
      {value === "" ? (
        <p class="value-empty">{words.emptyValue}</p>
      ) : (
        // biome-ignore lint/a11y/noNoninteractiveTabindex: whoever has no mouse must be able to scroll it
        <pre class={`value-text${isWrapped && look !== "bytes" ? " wrapped" : ""}`} tabIndex={0}>
          {pieces.map((piece, index) =>
            piece.kind === "plain" ? (
              piece.text
            ) : (
              <span key={index} class={`p-${piece.kind}`}>
                {piece.text}
              </span>
            ),
          )}
        </pre>
      )}
      {isCut && (
        <p class="value-empty">
          {words.beginningOnly}{" "}
          <button type="button" class="link" onClick={() => setWhole(value)}>
            {words.showAll}
          </button>
        </p>
      )}
      {look === "bytes" && value.length > dumpedMax && !isCut && <p class="value-empty">{words.firstBytesOnly}</p>}
    </div>
  );
}

function looksOf(kind: ValueKind): readonly Look[] {
  if (kind === "kubernetes") return ["kubernetes", "bytes"];
  if (kind === "bytes") return ["bytes"];
  return kind === "text" ? ["text", "bytes"] : [kind, "text", "bytes"];
}

function piecesOf(text: string, look: Look): readonly Piece[] {
  if (text.length > shownMax) return [{ kind: "plain", text }];
  if (look === "json") return jsonText(text);
  if (look === "yaml" || look === "kubernetes") return yamlText(text);
  return [{ kind: "plain", text }];
}

function textOf(value: ByteText, look: Look, decode: KubernetesDecoder): string {
  if (look === "bytes") return hexDump(value.slice(0, dumpedMax));
  if (look === "kubernetes") return decode(value) ?? hexDump(value.slice(0, dumpedMax));
  const text = decodeText(value) ?? "";
  return look === "json" ? formatJson(text) : text;
}
