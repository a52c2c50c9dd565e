/** A key: what it holds, since when and for how long, and what can be done with it. */

import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { mayWrite } from "../access/rights.js";
import { type ByteText, decodeText, showKey, toBytes } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatBytes, formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { type KeyValue, keyRange } from "../gateway/api.js";
import { CopyButton } from "../parts/copy-button.js";
import { download } from "../parts/download.js";
import { Failure, Notice } from "../parts/notice.js";
import { Outcome } from "../parts/outcome.js";
import { addressOf } from "../place.js";
import { CopyDialog } from "../transfer/copy-dialog.js";
import { DiffView } from "../values/diff-view.js";
import { editableText } from "../values/text-edit.js";
import { ValueView } from "../values/value-view.js";
import { DeleteKey } from "./delete-key.js";
import { Editor } from "./editor.js";
import { HistoryView } from "./history-view.js";
import { KeyPath } from "./key-path.js";
import { LeaseFact } from "./lease-fact.js";
import { useRevisionTimes } from "./revision-times.js";
import { useKey } from "./use-key.js";

/** What somebody does with the key besides looking at it. */
type Task =
  | { readonly kind: "look" | "delete" | "history" | "copy" | "rename" }
  /** Undefined: begins with the current value. */
  | { readonly kind: "edit"; readonly draft: KeyValue | undefined };

const look: Task = { kind: "look" };

export interface KeyViewProps {
  readonly name: ByteText;
  readonly at: number | undefined;
  /** The user's last action was to write this key. */
  readonly isWritten: boolean;
  /** Called with undefined when the user goes on to something else. */
  readonly onWritten: (key: ByteText | undefined) => void;
}

export function KeyView({ name, at, isWritten, onWritten }: KeyViewProps): JSX.Element {
  const words = useWords();
  const seen = useKey(name, at);
  const { session, drafts } = useConsole();
  const rights = useCell(session.rights);
  const isWritable = mayWrite(rights, keyRange(name));
  const [task, setTask] = useState(look);
  const address = addressOf({ page: "key", key: name });
  useEffect(() => {
    // Who comes back to what he was writing goes on with it.
    setTask(at === undefined && drafts.has(address) ? { kind: "edit", draft: undefined } : look);
  }, [address, at]);
  const { current, before, changes } = seen;
  const isThere = seen.isKnown && seen.error === undefined;
  const done = (): void => setTask(look);
  const begin = (next: Task): void => {
    onWritten(undefined);
    setTask(next);
  };
  const written = (): void => {
    onWritten(name);
    done();
  };
  const edit = (draft: KeyValue | undefined): void => {
    drafts.delete(address);
    setTask({ kind: "edit", draft });
  };
  return (
    <article class="key-view">
      <KeyPath path={name} at={at} />
      <FolderNamedKey name={name} at={at} />
      {seen.error !== undefined && <Failure error={seen.error} />}
      {seen.isInterrupted && <Notice kind="past">{words.keyNotLive}</Notice>}
      {isWritten && seen.isKnown && <Outcome kind="good">{words.keyWritten}</Outcome>}
      {isThere && current === undefined && <Missing at={at} />}
      {current !== undefined && <Facts current={current} />}
      {isThere && at === undefined && task.kind !== "edit" && (
        <Actions current={current} lost={before} isWritable={isWritable} task={task} onTask={begin} />
      )}
      {isThere && task.kind === "edit" && (
        <Editor key={name} {...{ current, name, address }} draft={task.draft} onDone={written} onCancel={done} />
      )}
      {task.kind === "history" && (
        <HistoryView
          key={name}
          name={name}
          current={current}
          changes={changes}
          onRestore={isWritable ? edit : undefined}
        />
      )}
      {task.kind !== "edit" && task.kind !== "history" && current !== undefined && (
        <>
          {before !== undefined && <JustChanged before={before} current={current} />}
          <ValueView value={current.value} />
        </>
      )}
      {current !== undefined && task.kind === "delete" && <DeleteKey current={current} onClose={done} />}
      {(task.kind === "copy" || task.kind === "rename") && (
        <CopyDialog mode={task.kind} source={{ kind: "key", name }} onClose={done} />
      )}
    </article>
  );
}

/** A key that ends with the separator has the same heading as the folder of that name. */
function FolderNamedKey({
  name,
  at,
}: {
  readonly name: ByteText;
  readonly at: number | undefined;
}): JSX.Element | null {
  const words = useWords();
  const separator = useCell(useConsole().preferences.separator);
  if (separator === "" || !name.endsWith(separator)) return null;
  return (
    <p class="quiet-text">
      {words.keyEndsWithSeparator(separator)}{" "}
      <a href={addressOf({ page: "folder", prefix: name, at })}>{words.openFolder}</a>
    </p>
  );
}

function Missing({ at }: { readonly at: number | undefined }): JSX.Element {
  const words = useWords();
  return <Notice kind="plain">{at === undefined ? words.noSuchKey : words.noSuchKeyThen}</Notice>;
}

function Facts({ current }: { readonly current: KeyValue }): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const time = useRevisionTimes([current.modRevision]).textOf(current.modRevision);
  return (
    <dl class="facts">
      <dt>{words.writtenAt}</dt>
      <dd>
        {formatNumber(current.modRevision, language)} {time !== undefined && <span class="fact-time hint">{time}</span>}
      </dd>
      <dt>{words.createdAt}</dt>
      <dd>{formatNumber(current.createRevision, language)}</dd>
      <dt>{words.version}</dt>
      <dd>{formatNumber(current.version, language)}</dd>
      <dt>{words.size}</dt>
      <dd>{formatBytes(current.value.length)}</dd>
      {current.lease !== "0" && <LeaseFact id={current.lease} />}
    </dl>
  );
}

interface ActionsProps {
  /** Undefined when the key is not there. */
  readonly current: KeyValue | undefined;
  /** What it was until it went away under the eyes of who looks. */
  readonly lost: KeyValue | undefined;
  readonly isWritable: boolean;
  readonly task: Task;
  readonly onTask: (task: Task) => void;
}

function Actions({ current, lost, isWritable, task, onTask }: ActionsProps): JSX.Element {
  const words = useWords();
  const text = current === undefined ? undefined : decodeText(current.value);
  const isText = current !== undefined && editableText(current.value) !== undefined;
  const mayCopy = useCell(useConsole().session.rights).writable.length > 0;
  const isHistory = task.kind === "history";
  return (
    <div class="actions">
      {isWritable && current !== undefined && (
        <button type="button" class="button primary" onClick={() => onTask({ kind: "edit", draft: undefined })}>
          {isText ? words.edit : words.replaceValue}
        </button>
      )}
      {isWritable && current === undefined && lost !== undefined && (
        <button type="button" class="button primary" onClick={() => onTask({ kind: "edit", draft: lost })}>
          {words.putBack}
        </button>
      )}
      <button
        type="button"
        class="button"
        aria-pressed={isHistory}
        onClick={() => onTask(isHistory ? look : { kind: "history" })}
      >
        {words.history}
      </button>
      {text !== undefined && <CopyButton text={text} label={words.copyValue} />}
      {current !== undefined && (
        <button type="button" class="button" onClick={() => download(showKey(current.key), toBytes(current.value))}>
          {words.download}
        </button>
      )}
      {mayCopy && current !== undefined && (
        <button type="button" class="button" onClick={() => onTask({ kind: "copy" })}>
          {words.copyActions.copy}
        </button>
      )}
      {isWritable && current !== undefined && (
        <button type="button" class="button" onClick={() => onTask({ kind: "rename" })}>
          {words.copyActions.rename}
        </button>
      )}
      {isWritable && current !== undefined && (
        <button type="button" class="button danger" onClick={() => onTask({ kind: "delete" })}>
          {words.delete}
        </button>
      )}
    </div>
  );
}

/** Somebody else wrote the key while it was on the screen. */
function JustChanged({ before, current }: { readonly before: KeyValue; readonly current: KeyValue }): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  return (
    <details class="just-changed" key={current.modRevision}>
      <summary>{words.justChanged(formatNumber(current.modRevision, language))}</summary>
      <DiffView before={before.value} after={current.value} />
    </details>
  );
}
