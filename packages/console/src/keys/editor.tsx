/**
 * Writes a key in two steps: the new text, then its difference to what is there. It is written only if the key is still
 * what the difference was made with; otherwise the difference is made again, and overwriting needs a consent of its own.
 */

import type { JSX } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { type ByteText, encodeText, parseKey, showKey } from "../basics/bytes.js";
import { useConsole, useWords } from "../context.js";
import { Conflict } from "../editing/conflict.js";
import { guessSyntax, type Syntax } from "../editing/syntax.js";
import { UploadButton } from "../editing/upload-button.js";
import { type SyntaxCheck, useSyntaxCheck } from "../editing/use-syntax-check.js";
import { problemText, ValueField } from "../editing/value-field.js";
import type { KeyValue } from "../gateway/api.js";
import { causeOf } from "../gateway/failure-cause.js";
import { isOutcomeUnknown } from "../gateway/write-error.js";
import { ConsentBox, useConsent } from "../parts/consent.js";
import { Notice } from "../parts/notice.js";
import { Outcome } from "../parts/outcome.js";
import { useRequest } from "../parts/use-request.js";
import { DiffView } from "../values/diff-view.js";
import { editableText } from "../values/text-edit.js";
import type { Words } from "../words.js";
import type { Draft } from "./draft.js";
import { afterConflict, afterFormerLeaseEnded, afterRename, lifetimeOf, offeredLeases } from "./draft-changes.js";
import { LifetimeChoice } from "./lifetime.js";
import { useDraft } from "./use-draft.js";
import { useWrite } from "./use-write.js";

export interface EditorProps {
  /** Undefined for a new key. */
  readonly current: KeyValue | undefined;
  /** The key, or what a new one's name begins with. */
  readonly name: ByteText;
  /** An earlier version to begin with instead of the current value. */
  readonly draft?: KeyValue | undefined;
  /** The address of the page, under which an unfinished edit is kept. */
  readonly address: string;
  readonly onDone: (key: ByteText) => void;
  readonly onCancel: () => void;
}

export function Editor(props: EditorProps): JSX.Element {
  const { current, name, address, onDone, onCancel } = props;
  const words = useWords();
  const separator = useConsole().preferences.separator.value;
  const { draft, change, forget } = useDraft(address, () => firstDraft(props));
  const { text, lifetime, origin, base, hasConflict } = draft;
  const [wantsReview, setReviewed] = useState(props.draft !== undefined);
  const isReviewed = wantsReview || text === undefined;
  const [isNew] = useState(current === undefined);
  const key = isNew ? parseKey(draft.name) : name;
  const syntax = draft.syntax ?? guessSyntax(key, text ?? "");
  const check = useSyntaxCheck(text, syntax);
  // Not with every letter that is typed: a value may have a megabyte.
  const value = useMemo(() => (isReviewed ? draftValue(draft) : ""), [isReviewed, draft.original, text]);
  const { write, stop, isPending, error } = useWrite(
    { key, value, lifetime, modRevision: base?.modRevision ?? 0 },
    { onWritten: forget, onDone: () => onDone(key), onConflict: (now) => change(afterConflict(draft, now)) },
  );
  const hasLeaseEnded = useFormerLeaseEnded(draft, change);
  const overwrite = useConsent(hasConflict ? `${draft.name} ${base?.modRevision}` : undefined);
  const submit = (event: Event): void => {
    event.preventDefault();
    if (!isReviewed) setReviewed(key !== "");
    else if (key !== "" && !overwrite.isMissing) write();
  };
  const cancel = (): void => {
    forget();
    onCancel();
  };
  const rename = (typed: string): void => change(afterRename(draft, typed));
  const merge = (merged: ByteText): void => change({ ...contentOf(merged), origin: base, hasConflict: false });
  const isNameFixed = isPending || (isReviewed && text !== undefined);
  return (
    <form class="editor" onSubmit={submit} onKeyDown={submitOnControlEnter}>
      {isNew && <NameField value={draft.name} isFixed={isNameFixed} onChange={rename} />}
      {hasConflict && <Conflict origin={origin} theirs={base} mine={isReviewed ? value : undefined} onMerge={merge} />}
      {text !== undefined && (
        <ValueField
          {...{ text, syntax, check }}
          isHidden={isReviewed}
          takesFocus={!isNew}
          onChange={(typed) => change({ text: typed })}
          onSyntax={(chosen) => change({ syntax: chosen })}
        />
      )}
      {isReviewed && <Review draft={draft} value={value} syntax={syntax} check={check} />}
      {hasLeaseEnded && <Notice kind="past">{words.formerLeaseEnded}</Notice>}
      <LifetimeChoice
        lifetime={lifetime}
        leases={offeredLeases(draft)}
        onChange={(each) => change({ lifetime: each })}
      />
      {hasConflict && isReviewed && <ConsentBox consent={overwrite} label={overwriteLabel(draft, words)} />}
      {error !== undefined && <WriteFailure error={error} draft={draft} />}
      <Actions
        {...{ isReviewed, isPending }}
        isReady={key !== "" && !(isReviewed && overwrite.isMissing)}
        isText={text !== undefined}
        onEdit={() => setReviewed(false)}
        onFile={(file, bytes) => change({ ...contentOf(bytes), name: nameAfterUpload(key, file, separator) })}
        onCancel={isPending ? stop : cancel}
      />
    </form>
  );
}

/** Whether the lease of the version that is restored has ended. The draft then no longer offers it. */
function useFormerLeaseEnded(draft: Draft, change: (part: Partial<Draft>) => void): boolean {
  const { api } = useConsole();
  const [formerLease = "0"] = useState(draft.formerLease);
  const { value: hasLeaseEnded } = useRequest(
    async (signal) => formerLease !== "0" && (await api.grantedTtl(formerLease, signal)) === undefined,
    [api],
  );
  useLayoutEffect(() => {
    if (hasLeaseEnded) change(afterFormerLeaseEnded(draft));
  }, [hasLeaseEnded]);
  return hasLeaseEnded === true;
}

function overwriteLabel({ origin, base }: Draft, words: Words): string {
  return words.overwriteChoices[base === undefined ? "deleted" : origin === undefined ? "created" : "changed"];
}

/** A refusal is shown until the draft is changed. An unknown outcome is shown until the next attempt. */
function WriteFailure({ error, draft }: { readonly error: unknown; readonly draft: Draft }): JSX.Element | null {
  const words = useWords();
  const refused = useMemo(() => draft, [error]);
  if (draft !== refused && !isOutcomeUnknown(error)) return null;
  return (
    <Outcome error={error}>
      {isOutcomeUnknown(error) && <p>{words.safeToRetry}</p>}
      {causeOf(error) === "leaseEnded" && <p>{words.chooseAnotherExpiry}</p>}
    </Outcome>
  );
}

interface ReviewProps {
  readonly draft: Draft;
  readonly value: ByteText;
  readonly syntax: Syntax;
  readonly check: SyntaxCheck;
}

function Review({ draft, value, syntax, check }: ReviewProps): JSX.Element {
  const words = useWords();
  return (
    <div class="review">
      {draft.text === undefined && <Notice kind="plain">{words.binaryNotEditable}</Notice>}
      {check.kind === "invalid" && <Notice kind="past">{problemText(check.problem, syntax, words)}</Notice>}
      <DiffView before={draft.base?.value} after={value} />
    </div>
  );
}

interface ActionsProps {
  readonly isReady: boolean;
  readonly isText: boolean;
  readonly isReviewed: boolean;
  readonly isPending: boolean;
  readonly onEdit: () => void;
  readonly onFile: (name: string, value: ByteText) => void;
  readonly onCancel: () => void;
}

function Actions({ isReady, isText, isReviewed, isPending, onEdit, onFile, onCancel }: ActionsProps): JSX.Element {
  const words = useWords();
  const [refusal, setRefusal] = useState<string>();
  const accept = (name: string, value: ByteText): void => {
    setRefusal(undefined);
    onFile(name, value);
  };
  const mayUpload = !isPending && (!isReviewed || !isText);
  return (
    <>
      {mayUpload && refusal !== undefined && <Outcome key={refusal}>{refusal}</Outcome>}
      <div class="actions">
        <button type="submit" class="button primary" disabled={!isReady || isPending}>
          {isPending ? words.working : isReviewed ? words.write : words.review}
        </button>
        {isReviewed && isText && !isPending && (
          <button type="button" class="button" onClick={onEdit}>
            {words.editFurther}
          </button>
        )}
        {mayUpload && <UploadButton onFile={accept} onRefused={setRefusal} />}
        <button type="button" class="button quiet" onClick={onCancel}>
          {isPending ? words.stopWaiting : words.cancel}
        </button>
        <span class="hint">{words.controlEnter}</span>
      </div>
    </>
  );
}

/** A new key that has only a folder so far is named after the file. */
function nameAfterUpload(key: ByteText, fileName: string, separator: ByteText): string {
  const isUnnamed = key === "" || (separator !== "" && key.endsWith(separator));
  return showKey(isUnnamed ? key + encodeText(fileName) : key);
}

function submitOnControlEnter(event: KeyboardEvent & { readonly currentTarget: HTMLFormElement }): void {
  if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
  event.preventDefault();
  // The field is about to be hidden, and the next Ctrl+Enter must reach the form too.
  event.currentTarget.querySelector<HTMLElement>("[type=submit]")?.focus();
  // This validates the fields, as a click on the button does.
  event.currentTarget.requestSubmit();
}

function draftValue({ original, text }: Draft): ByteText {
  return text === undefined ? original : encodeText(text);
}

function contentOf(original: ByteText): Pick<Draft, "original" | "text"> {
  return { original, text: editableText(original) };
}

function firstDraft({ current, name, draft }: EditorProps): Draft {
  const content = contentOf((draft ?? current)?.value ?? "");
  // A value that is JSON or YAML is still checked as that when the edit has broken it.
  const guess = guessSyntax(name, content.text ?? "");
  const syntax = current === undefined || guess === "text" ? undefined : guess;
  return {
    ...content,
    name: showKey(name),
    syntax,
    lifetime: lifetimeOf(current ?? draft),
    formerLease: draft?.lease,
    origin: current,
    base: current,
    hasConflict: false,
  };
}

interface NameFieldProps {
  readonly value: string;
  readonly isFixed: boolean;
  readonly onChange: (value: string) => void;
}

function NameField({ value, isFixed, onChange }: NameFieldProps): JSX.Element {
  const words = useWords();
  const input = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => input.current?.focus(), []);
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
