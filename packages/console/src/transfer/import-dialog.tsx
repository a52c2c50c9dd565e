/** Reads a file, previews what it would change, and writes that. */

import {
  entriesToWrite,
  fileBytesMax,
  ImportError,
  type ImportFormat,
  importFormats,
  isImportError,
  type MissingLeasePolicy,
  type Planned,
  planImport,
  type ReadImport,
  writeImport,
} from "@etcd-ts/ctl/transfer";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { asFolder, type ByteText, parseKey, showKey } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { pause } from "../basics/pause.js";
import { useConsole, useWords } from "../context.js";
import { ActionResult } from "../parts/action-result.js";
import { Dialog } from "../parts/dialog.js";
import { Failure } from "../parts/notice.js";
import { Outcome } from "../parts/outcome.js";
import { useAction } from "../parts/use-action.js";
import type { Both } from "../words/both.js";
import { ImportPlan } from "./import-plan.js";
import { withUndo } from "./undo.js";

interface Choices {
  readonly file: File | undefined;
  /** Undefined: by the file's name and content. */
  readonly format: ImportFormat | undefined;
  /** As it is typed. */
  readonly prefix: string;
}

type Preview =
  | { readonly kind: "none" | "reading" }
  | { readonly kind: "failed"; readonly error: unknown }
  | { readonly kind: "refused"; readonly line: number | undefined; readonly cause: Both<string> }
  | { readonly kind: "plan"; readonly file: ReadImport; readonly planned: readonly Planned[] };

export interface ImportDialogProps {
  /** The folder that is open. */
  readonly prefix: ByteText;
  readonly onClose: () => void;
}

export function ImportDialog({ prefix, onClose }: ImportDialogProps): JSX.Element {
  const words = useWords();
  const { api, preferences } = useConsole();
  const language = useCell(preferences.language);
  const [choices, setChoices] = useState<Choices>({ file: undefined, format: undefined, prefix: showKey(prefix) });
  const [policy, setPolicy] = useState<MissingLeasePolicy>("skip");
  const [writtenTotal, setWrittenTotal] = useState<number>();
  const action = useAction(words.importKeys);
  const preview = usePreview(choices);
  const isPreview = writtenTotal === undefined;
  const plan = preview.kind === "plan" && isPreview ? preview : undefined;
  const total = plan === undefined ? 0 : entriesToWrite(plan.planned, policy).length;
  const textAfter = (count: number): string =>
    count === total
      ? words.writtenCount(count, formatNumber(count, language))
      : words.importIncomplete(formatNumber(count, language), formatNumber(total, language));
  const write = (planned: readonly Planned[]): void => {
    setWrittenTotal(total);
    action.run((signal, summarize) =>
      withUndo(
        api,
        (writer) => writeImport(writer, planned, { policy, signal }, () => undefined),
        (doneCount, undo) => summarize({ text: textAfter(doneCount), doneCount, undo }),
      ),
    );
  };
  const close = (): void => {
    if (action.isPending) return action.stop();
    action.dismiss();
    onClose();
  };
  return (
    <Dialog title={words.importKeys} onClose={close} isWide={isPreview}>
      {isPreview && <Fields choices={choices} format={plan?.file.format} onChange={setChoices} />}
      {preview.kind === "reading" && <p class="quiet-text">{words.loading}</p>}
      {preview.kind === "refused" && (
        <Outcome isLate>{words.importRefused(preview.line, preview.cause[language])}</Outcome>
      )}
      {preview.kind === "failed" && <Failure error={preview.error} retry={() => setChoices({ ...choices })} />}
      {plan !== undefined && <ImportPlan {...plan} policy={policy} onPolicy={setPolicy} />}
      {action.isPending && <progress max={writtenTotal} value={action.doneCount} aria-label={words.writing} />}
      {action.outcome !== undefined && <ActionResult outcome={action.outcome} onUndo={onClose} />}
      <div class="actions">
        {plan !== undefined && total > 0 && (
          <button type="button" class="button primary" onClick={() => write(plan.planned)}>
            {words.writeCount(total)}
          </button>
        )}
        <button type="button" class="button" onClick={close}>
          {action.isPending ? words.stop : isPreview ? words.cancel : words.close}
        </button>
      </div>
    </Dialog>
  );
}

const typingPauseMs = 200;

/** Never one of earlier choices, so that what is written is what the fields say. */
function usePreview(choices: Choices): Preview {
  const { api, preferences } = useConsole();
  const [last, setLast] = useState<{ readonly choices: Choices; readonly preview: Preview }>();
  useEffect(() => {
    const { file: chosen, format } = choices;
    if (chosen === undefined) return undefined;
    const controller = new AbortController();
    const { signal } = controller;
    const read = async (): Promise<Preview> => {
      await pause(last?.choices.file === chosen ? typingPauseMs : 0, signal);
      signal.throwIfAborted();
      if (chosen.size > fileBytesMax) throw new ImportError({ kind: "tooLarge" });
      const bytes = new Uint8Array(await chosen.arrayBuffer());
      const separator = preferences.separator.value;
      const destination = { prefix: asFolder(parseKey(choices.prefix), separator), separator: separator || "/" };
      const { readImport } = await import("../on-demand/readers.js");
      const file = await readImport({ name: chosen.name, bytes }, format, destination);
      return { kind: "plan", file, planned: await planImport(api, file.entries, signal) };
    };
    void read()
      .catch(refusalFor)
      .catch((error: unknown): Preview => ({ kind: "failed", error }))
      .then((preview) => signal.aborted || setLast({ choices, preview }));
    return () => controller.abort();
  }, [choices]);
  return last?.choices === choices ? last.preview : { kind: choices.file === undefined ? "none" : "reading" };
}

/** Rejects with any error that is not about the file. */
async function refusalFor(error: unknown): Promise<Preview> {
  if (!isImportError(error)) throw error;
  const { causeOf } = await import("../on-demand/readers.js");
  return { kind: "refused", line: error.line, cause: causeOf(error) };
}

interface FieldsProps {
  readonly choices: Choices;
  /** As which the file was read. */
  readonly format: ImportFormat | undefined;
  readonly onChange: (choices: Choices) => void;
}

function Fields({ choices, format = choices.format, onChange }: FieldsProps): JSX.Element {
  const words = useWords();
  return (
    <>
      <p>{format === undefined ? words.importHow : words.importFormatNotes[format]}</p>
      <div class="import-fields">
        <label class="field">
          <span>{words.chooseFile}</span>
          <input
            type="file"
            onClick={({ currentTarget }) => {
              // A file that has been corrected has the same name, and choosing it again must count as a change.
              currentTarget.value = "";
              onChange({ ...choices, file: undefined });
            }}
            onChange={({ currentTarget }) => onChange({ ...choices, file: currentTarget.files?.[0] })}
          />
        </label>
        <label class="field">
          <span>{words.importFormat}</span>
          <select
            value={choices.format ?? ""}
            onChange={({ currentTarget }) =>
              onChange({ ...choices, format: importFormats.find((each) => each === currentTarget.value) })
            }
          >
            <option value="">{words.detectFormat}</option>
            {importFormats.map((each) => (
              <option key={each} value={each}>
                {words.importFormats[each]}
              </option>
            ))}
          </select>
        </label>
        {format !== "keys" && (
          <label class="field">
            <span>{words.importPrefix}</span>
            <input
              class="mono"
              value={choices.prefix}
              spellcheck={false}
              autocomplete="off"
              onInput={({ currentTarget }) => onChange({ ...choices, prefix: currentTarget.value })}
            />
          </label>
        )}
      </div>
    </>
  );
}
