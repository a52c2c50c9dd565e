/** Reads a file of keys, previews what it would change, and writes that. */

import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Dialog } from "../parts/dialog.js";
import { Failure, Notice } from "../parts/notice.js";
import { useAction } from "../parts/use-action.js";
import type { Words } from "../words.js";
import { ImportError } from "./import-error.js";
import { entriesToWrite, type MissingLeasePolicy, type Planned, planImport, writeImport } from "./import-keys.js";
import { ImportPlan } from "./import-plan.js";
import { fileBytesMax, type KeyFile, readKeyFile } from "./read-key-file.js";

type Step =
  | { readonly kind: "choose"; readonly error?: unknown }
  | { readonly kind: "read" }
  | { readonly kind: "plan"; readonly file: KeyFile; readonly planned: readonly Planned[] }
  | { readonly kind: "write"; readonly total: number; readonly done: number };

export function ImportDialog({ onClose }: { readonly onClose: () => void }): JSX.Element {
  const words = useWords();
  const { api } = useConsole();
  const [step, setStep] = useState<Step>({ kind: "choose" });
  const [policy, setPolicy] = useState<MissingLeasePolicy>("skip");
  const action = useAction(words.importKeys);
  const reading = useRef(new AbortController());
  useEffect(() => () => reading.current.abort(), []);
  const read = async (chosen: File): Promise<void> => {
    setStep({ kind: "read" });
    if (chosen.size > fileBytesMax) throw new ImportError({ kind: "tooLarge" });
    const file = readKeyFile(new Uint8Array(await chosen.arrayBuffer()));
    setStep({ kind: "plan", file, planned: await planImport(api, file.entries, reading.current.signal) });
  };
  const total = step.kind === "plan" ? entriesToWrite(step.planned, policy).length : 0;
  const write = (planned: readonly Planned[]): void => {
    setStep({ kind: "write", total, done: 0 });
    action.run((signal) =>
      writeImport(api, planned, { policy, signal }, (done) => setStep({ kind: "write", total, done })),
    );
  };
  const close = action.isPending ? action.stop : onClose;
  return (
    <Dialog title={words.importKeys} onClose={close} isWide={step.kind === "plan"}>
      {step.kind === "choose" && (
        <>
          <p>{words.importHow}</p>
          <input
            type="file"
            aria-label={words.chooseFile}
            onChange={({ currentTarget }) => {
              const chosen = currentTarget.files?.[0];
              if (chosen !== undefined) read(chosen).catch((error: unknown) => setStep({ kind: "choose", error }));
            }}
          />
          {step.error instanceof ImportError ? (
            <Notice kind="bad">{refusalText(step.error, words)}</Notice>
          ) : (
            step.error !== undefined && <Failure error={step.error} />
          )}
        </>
      )}
      {step.kind === "read" && <p class="quiet-text">{words.loading}</p>}
      {step.kind === "plan" && <ImportPlan {...step} policy={policy} onPolicy={setPolicy} />}
      {step.kind === "write" && action.isPending && (
        <progress max={step.total} value={step.done} aria-label={words.writing} />
      )}
      {action.error !== undefined && <Failure error={action.error} />}
      {step.kind === "write" && !action.isPending && <Written {...step} />}
      <div class="actions">
        {step.kind === "plan" && total > 0 && (
          <button type="button" class="button primary" onClick={() => write(step.planned)}>
            {words.writeCount(total)}
          </button>
        )}
        <button type="button" class="button" onClick={close}>
          {action.isPending ? words.stop : step.kind === "write" ? words.close : words.cancel}
        </button>
      </div>
    </Dialog>
  );
}

function Written({ done, total }: { readonly done: number; readonly total: number }): JSX.Element {
  const words = useWords();
  const text = words.writtenCount(done, formatNumber(done, useCell(useConsole().preferences.language)));
  if (done === total) return <Notice kind="good">{text}</Notice>;
  return <Notice kind="past">{`${text} ${words.importIncomplete}`}</Notice>;
}

function refusalText({ problem, line }: ImportError, words: Words): string {
  const cause =
    "field" in problem
      ? words.importFieldProblems[problem.kind](JSON.stringify(problem.field.slice(0, 60)))
      : problem.kind === "syntax"
        ? words.importSyntax(problem.near)
        : problem.kind === "duplicateKey"
          ? words.importDuplicate(problem.key)
          : words.importProblems[problem.kind];
  return words.importRefused(line, cause);
}
