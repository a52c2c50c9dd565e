/** The result of something that the user did. It is scrolled into view and takes the focus, so it cannot be missed. */

import type { ComponentChildren, JSX } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { FailureText, failureKind, Notice, type NoticeProps } from "./notice.js";

export interface OutcomeProps {
  /** An error decides the kind by itself. */
  readonly kind?: NoticeProps["kind"];
  /** It is explained before the children. */
  readonly error?: unknown;
  /** It appears while the user may be typing elsewhere. The focus is then taken only if nothing has it. */
  readonly isLate?: boolean;
  readonly children?: ComponentChildren;
}

export function Outcome({ kind = "bad", error, isLate = false, children }: OutcomeProps): JSX.Element {
  const element = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    if (!isLate || document.activeElement === document.body) element.current?.focus({ preventScroll: true });
    element.current?.scrollIntoView({ block: "nearest" });
  }, [error]);
  return (
    <div class="outcome" ref={element} tabIndex={-1}>
      <Notice kind={error === undefined ? kind : failureKind(error)}>
        {error !== undefined && <FailureText error={error} />}
        {children}
      </Notice>
    </div>
  );
}
