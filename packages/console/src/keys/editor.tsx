/**
 * Writes a key in two steps: the new text, then its difference to what is there. It is written only if the key is still
 * what the difference was made with; otherwise the difference is made again.
 */

import type { JSX } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { type ByteText, parseKey, showKey } from "../basics/bytes.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import type { KeyValue } from "../gateway/api.js";
import { isOutcomeUnknown } from "../gateway/write-error.js";
import { Failure, Notice } from "../parts/notice.js";
import { DiffView } from "../values/diff-view.js";
import { compactJson, formatJson, isJson } from "../values/json-text.js";
import { editableText, editedValue } from "../values/text-edit.js";
import { type Draft, type Lifetime, useDraft } from "./draft.js";
import { LifetimeChoice } from "./lifetime.js";
import { useWrite } from "./use-write.js";

export interface EditorProps {
  /** Undefined for a new key. */
  readonly current: KeyValue | undefined;
  /** The key, or what a new one's name begins with. */
  readonly name: ByteText;
  /** What to begin with instead of the current value. */
  readonly draft?: ByteText | undefined;
  /** Of the place; what is written there is kept for it. */
  readonly address: string;
  readonly onDone: (key: ByteText) => void;
  readonly onCancel: () => void;
}

export function Editor(props: EditorProps): JSX.Element {
  const { current, name, address, onDone, onCancel } = props;
  const words = useWords();
  const { preferences } = useConsole();
  const { draft, change, forget } = useDraft(address, () => firstDraft(props));
  const { text, lifetime, base } = draft;
  const [isReviewed, setReviewed] = useState(props.draft !== undefined || text === undefined);
  const [isNew] = useState(current === undefined);
  const key = isNew ? parseKey(draft.name) : name;
  // Not with every letter that is typed: a value may have a megabyte.
  const value = useMemo(() => (isReviewed ? draftValue(draft) : ""), [isReviewed, draft.original, text]);
  const { write, stop, isPending, hasConflict, error } = useWrite(
    { key, value, lifetime, modRevision: base?.modRevision ?? 0 },
    {
      onWritten: forget,
      onDone: () => onDone(key),
      // The review then compares with what the other client wrote.
      onConflict: (now) => change({ base: now }),
    },
  );
  const submit = (event: Event): void => {
    event.preventDefault();
    if (key === "") return;
    if (isReviewed) write();
    else setReviewed(true);
  };
  const cancel = (): void => {
    forget();
    onCancel();
  };
  const revision = formatNumber(base?.modRevision ?? 0, preferences.language.value);
  return (
    <form class="editor" onSubmit={submit} onKeyDown={submitOnControlEnter}>
      {isNew && <NameField value={draft.name} isFixed={isReviewed} onChange={(typed) => change({ name: typed })} />}
      {hasConflict && (
        <Notice kind="past">{base === undefined ? words.deletedMeanwhile : words.changedMeanwhile(revision)}</Notice>
      )}
      {error !== undefined && <Failure error={error} />}
      {isOutcomeUnknown(error) && <p>{words.safeToRetry}</p>}
      {isReviewed || text === undefined ? (
        <div class="review">
          <DiffView before={base?.value} after={value} />
        </div>
      ) : (
        <TextField text={text} onChange={(typed) => change({ text: typed })} />
      )}
      <LifetimeChoice
        lifetime={lifetime}
        lease={base?.lease ?? "0"}
        onChange={(chosen) => change({ lifetime: chosen })}
      />
      <div class="actions">
        <button type="submit" class="button primary" disabled={key === "" || isPending}>
          {isPending ? words.working : isReviewed ? words.write : words.review}
        </button>
        {isReviewed && text !== undefined && !isPending && (
          <button type="button" class="button" onClick={() => setReviewed(false)}>
            {words.editFurther}
          </button>
        )}
        <button type="button" class="button quiet" onClick={isPending ? stop : cancel}>
          {isPending ? words.stopWaiting : words.cancel}
        </button>
        <span class="hint">{words.controlEnter}</span>
      </div>
    </form>
  );
}

function submitOnControlEnter(event: KeyboardEvent & { readonly currentTarget: HTMLFormElement }): void {
  if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  // This validates the fields, as a click on the button does.
  event.currentTarget.requestSubmit();
}

function draftValue({ original, text }: Draft): ByteText {
  return text === undefined ? original : editedValue(original, text);
}

function firstDraft({ current, name, draft }: EditorProps): Draft {
  const original = draft ?? current?.value ?? "";
  const lease = current?.lease ?? "0";
  const lifetime: Lifetime = lease === "0" ? { kind: "forever" } : { kind: "lease", id: lease };
  return { name: showKey(name), original, text: editableText(original), lifetime, base: current };
}

interface NameFieldProps {
  readonly value: string;
  readonly isFixed: boolean;
  readonly onChange: (value: string) => void;
}

function NameField({ value, isFixed, onChange }: NameFieldProps): JSX.Element {
  const words = useWords();
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => input.current?.focus(), []);
  return (
    <label class="field">
      <span>{words.key}</span>
      <input
        ref={input}
        class="mono"
        value={value}
        readOnly={isFixed}
        spellcheck={false}
        autocomplete="off"
        onInput={({ currentTarget }) => onChange(currentTarget.value)}
      />
    </label>
  );
}

/** Characters. Wrapping the lines of longer texts holds up whoever types. */
const wrappedMax = 100_000;

interface TextFieldProps {
  readonly text: string;

  readonly onChange: (text: string) => void;
}

function TextField({ text, onChange }: TextFieldProps): JSX.Element {
  const words = useWords();
  const looksLikeJson = /^\s*[[{]/.test(text);
  const isValid = looksLikeJson && isJson(text);
  const isOneLine = !text.trim().includes("\n");
  return (
    <div class="field grows">
      <div class="field-head">
        <label for="value-text">{words.value}</label>
        {looksLikeJson && !isValid && <span class="warned">{words.notJson}</span>}
        {isValid && (
          <button
            type="button"
            class="link"
            onClick={() => onChange(reformatted(text, isOneLine ? formatJson : compactJson))}
          >
            {isOneLine ? words.formatJson : words.minifyJson}
          </button>
        )}
      </div>
      <textarea
        id="value-text"
        class="mono"
        value={text}
        wrap={text.length > wrappedMax ? "off" : "soft"}
        spellcheck={false}
        onInput={({ currentTarget }) => onChange(currentTarget.value)}
      />
    </div>
  );
}

/** Whitespace around the JSON, such as a final newline, is kept. */
function reformatted(text: string, format: (json: string) => string): string {
  return text.replace(text.trim(), (json) => format(json));
}
