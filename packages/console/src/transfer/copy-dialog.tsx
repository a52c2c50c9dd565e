/** Asks for a new name, previews what copying or renaming would write, and writes that. */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { asFolder, parseKey, showKey } from "../basics/bytes.js";
import { useConsole, useWords } from "../context.js";
import { ActionResult } from "../parts/action-result.js";
import { type Consent, ConsentBox, useConsent } from "../parts/consent.js";
import { Dialog } from "../parts/dialog.js";
import { Outcome } from "../parts/outcome.js";
import { ChangeList } from "./change-list.js";
import type { CopyMode, CopyPlan, CopySource } from "./copy-keys.js";
import { useCopy } from "./use-copy.js";

export interface CopyDialogProps {
  readonly mode: CopyMode;
  readonly source: CopySource;
  readonly onClose: () => void;
}

export function CopyDialog({ mode, source, onClose }: CopyDialogProps): JSX.Element {
  const words = useWords();
  const { preferences, whereabouts } = useConsole();
  const title = words.copyTitles[mode](showKey(source.name));
  const [typed, setTyped] = useState(showKey(source.name));
  const { action, result, error, isPlanning, stage, preview, write } = useCopy(title, mode, source);
  const plan = typeof result === "object" ? result : undefined;
  const isStopped = stage === "writing" && !action.isPending;
  const isReady = plan !== undefined && !isStopped;
  const overwrite = useConsent(plan?.copies.some(({ current }) => current !== undefined) ? plan : undefined);
  const submit = (event: Event): void => {
    event.preventDefault();
    const name = source.kind === "key" ? parseKey(typed) : asFolder(parseKey(typed), preferences.separator.value);
    if (!isReady) return preview(name);
    write(plan, () => {
      onClose();
      whereabouts.go(source.kind === "key" ? { page: "key", key: name } : { page: "folder", prefix: name });
    });
  };
  const close = (): void => {
    if (action.isPending) return action.stop();
    action.dismiss();
    onClose();
  };
  const label = !isReady
    ? words.preview
    : stage === "needsSteps"
      ? words.continueInSteps
      : words.copyCount[mode](plan.copies.length);
  return (
    <Dialog title={title} onClose={close}>
      <form onSubmit={submit}>
        <label class="field">
          <span>{words.copyTargets[source.kind]}</span>
          <input
            class="mono"
            value={typed}
            readOnly={action.isPending}
            spellcheck={false}
            autocomplete="off"
            onInput={({ currentTarget }) => {
              setTyped(currentTarget.value);
              preview(undefined);
            }}
          />
        </label>
        {isPlanning && <p class="quiet-text">{words.loading}</p>}
        {error !== undefined && <Outcome error={error} isLate />}
        {typeof result === "string" && <Outcome>{words.copyRefusals[result]}</Outcome>}
        {plan !== undefined && stage === "preview" && <Preview plan={plan} mode={mode} overwrite={overwrite} />}
        {stage === "needsSteps" && <Outcome kind="past">{words.copyNeedsSteps}</Outcome>}
        {action.isPending && <progress max={plan?.copies.length} value={action.doneCount} aria-label={words.writing} />}
        {isStopped && action.outcome !== undefined && <ActionResult outcome={action.outcome} />}
        <div class="actions">
          <button type="submit" class="button primary" disabled={action.isPending || (isReady && overwrite.isMissing)}>
            {action.isPending ? words.working : label}
          </button>
          <button type="button" class="button" onClick={close}>
            {action.isPending ? words.stop : isStopped ? words.close : words.cancel}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

interface PreviewProps {
  readonly plan: CopyPlan;
  readonly mode: CopyMode;
  readonly overwrite: Consent;
}

function Preview({ plan: { copies }, mode, overwrite }: PreviewProps): JSX.Element {
  const words = useWords();
  const overwritten = copies.filter(({ current }) => current !== undefined);
  const created = copies.filter(({ current }) => current === undefined);
  const leasedCount = copies.filter(({ from }) => from.lease !== "0").length;
  return (
    <>
      <p>
        {words.copyPlan(created.length, overwritten.length)} {mode === "rename" && words.renameEffect}{" "}
        {leasedCount > 0 && words.copyLeases(leasedCount)}
      </p>
      <ChangeList changes={copies.map((copy) => ({ ...copy, leaseId: copy.from.lease }))} />
      {overwritten.length > 0 && (
        <ConsentBox consent={overwrite} label={words.overwrite(overwritten.length)}>
          <p>{words.overwrittenKept}</p>
        </ConsentBox>
      )}
    </>
  );
}
