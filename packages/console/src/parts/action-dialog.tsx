/** Says what will be done, and does it when somebody agrees. */

import type { ComponentChildren, JSX } from "preact";

import { useWords } from "../context.js";
import { ConsentBox, useConsent } from "./consent.js";
import { Dialog } from "./dialog.js";
import { Outcome } from "./outcome.js";
import { useAction } from "./use-action.js";

export interface ActionDialogProps {
  readonly title: string;
  /** On the button that does it. */
  readonly confirm: string;
  /** What cannot be taken back looks so. */
  readonly isDangerous?: boolean;
  readonly isReady?: boolean;
  /** What would be lost besides what the title says. The user has to agree to it separately. */
  readonly loss?: string | undefined;
  /** Gets what was filled in. The dialog shows why not when it throws. */
  readonly act: (form: FormData, signal: AbortSignal) => Promise<void>;
  /** When it is done; without it the dialog closes. */
  readonly onDone?: () => void;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

export function ActionDialog(props: ActionDialogProps): JSX.Element {
  const { title, confirm, isDangerous = false, isReady = true, act, onClose, onDone = onClose, children } = props;
  const words = useWords();
  const { run, stop, isPending, error } = useAction(title);
  const consent = useConsent(props.loss);
  const submit = (form: FormData): void => run(async (signal) => void (await act(form, signal)), onDone);
  const close = isPending ? stop : onClose;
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
        {error !== undefined && <Outcome error={error} />}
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
