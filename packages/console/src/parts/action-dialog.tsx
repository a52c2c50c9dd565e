/** Says what will be done, and does it when somebody agrees. */

import type { ComponentChildren, JSX } from "preact";

import { useWords } from "../context.js";
import { ActionResult } from "./action-result.js";
import { ConsentBox, useConsent } from "./consent.js";
import { Dialog } from "./dialog.js";
import { type Summarize, useAction } from "./use-action.js";

export interface ActionDialogProps {
  readonly title: string;
  /** On the button that does it. */
  readonly confirm: string;
  /** What cannot be taken back looks so. */
  readonly isDangerous?: boolean;
  readonly isReady?: boolean;
  /** What would be lost besides what the title says. The user has to agree to it separately. */
  readonly loss?: string | undefined;
  /** Gets what was filled in. The dialog shows why not when it throws, and the summary of the steps before. */
  readonly act: (form: FormData, signal: AbortSignal, summarize: Summarize) => Promise<void>;
  /** When it is done; without it the dialog closes. */
  readonly onDone?: () => void;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

export function ActionDialog(props: ActionDialogProps): JSX.Element {
  const { title, confirm, isDangerous = false, isReady = true, act, onClose, onDone = onClose, children } = props;
  const words = useWords();
  const { run, stop, dismiss, isPending, outcome } = useAction(title);
  const consent = useConsent(props.loss);
  const submit = (form: FormData): void =>
    run(async (signal, summarize) => {
      await act(form, signal, summarize);
      summarize(undefined);
      return true;
    }, onDone);
  const close = (): void => {
    if (isPending) return stop();
    dismiss();
    onClose();
  };
  return (
    <Dialog title={title} onClose={close}>
      <form
        onSubmit={(event) => {
          event.preventDefault();
          submit(new FormData(event.currentTarget));
        }}
      >
        {children}
        {props.loss !== undefined && (
          <ConsentBox consent={consent} label={words.acceptLoss}>
            <p>{props.loss}</p>
          </ConsentBox>
        )}
        {outcome?.error !== undefined && <ActionResult outcome={outcome} />}
        <div class="actions">
          <button
            type="submit"
            class={`button ${isDangerous ? "danger filled" : "primary"}`}
            disabled={isPending || !isReady || consent.isMissing}
          >
            {isPending ? words.working : confirm}
          </button>
          <button type="button" class="button" onClick={close}>
            {isPending ? words.stopWaiting : words.cancel}
          </button>
        </div>
      </form>
    </Dialog>
  );
}

/** A field exactly as it was typed: spaces may be part of a password. */
export function textIn(form: FormData, name: string): string {
  const value = form.get(name);
  return typeof value === "string" ? value : "";
}
