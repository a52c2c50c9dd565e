import type { ComponentChildren, JSX } from "preact";
import { useWords } from "../context.js";
import { causeOf } from "../gateway/failure-cause.js";
import { messageOf } from "../gateway/gateway.js";
import { isOutcomeUnknown, WriteError } from "../gateway/write-error.js";

export interface NoticeProps {
  readonly kind: "bad" | "past" | "good" | "plain";
  readonly children: ComponentChildren;
}

/** A line that somebody should read; screen readers say it when it appears. */
export function Notice({ kind, children }: NoticeProps): JSX.Element {
  return (
    <div class={`notice ${kind}`} role={kind === "bad" ? "alert" : "status"}>
      {children}
    </div>
  );
}

/** Why a read failed, and what can be done about it. The failure of an action is an `Outcome`. */
export function Failure({ error, retry }: { readonly error: unknown; readonly retry?: () => void }): JSX.Element {
  const words = useWords();
  return (
    <Notice kind={failureKind(error)}>
      <FailureText error={error} />
      {retry !== undefined && (
        <button type="button" class="button" onClick={retry}>
          {words.tryAgain}
        </button>
      )}
    </Notice>
  );
}

export function failureKind(error: unknown): NoticeProps["kind"] {
  return isOutcomeUnknown(error) ? "past" : "bad";
}

export interface FailureTextProps {
  readonly error: unknown;
  /** Earlier steps of the action have taken effect. */
  readonly isPartial?: boolean;
}

export function FailureText({ error, isPartial = false }: FailureTextProps): JSX.Element {
  const words = useWords();
  const cause = causeOf(error);
  const isUnknown = isOutcomeUnknown(error);
  // A write that the user stopped waiting for is also reported as unavailable, although the member may be well.
  const hasAdvice = cause !== undefined && !(isUnknown && cause === "unavailable");
  const label = error instanceof WriteError ? words.outcomes[error.outcome] : words.failed;
  return (
    <>
      <p>
        <b>{isPartial && !isUnknown ? words.outcomes.stopped : label}</b> {messageOf(error)}
      </p>
      {hasAdvice && <p>{words.advice[cause]}</p>}
      {isUnknown && <p>{words.mayBeApplied}</p>}
    </>
  );
}
