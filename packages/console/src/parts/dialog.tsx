/** Asks something before the page goes on. Escape and a click beside it answer no. */

import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";

export interface DialogProps {
  readonly title: string;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
  readonly isWide?: boolean;
}

export function Dialog({ title, onClose, children, isWide = false }: DialogProps): JSX.Element {
  const element = useRef<HTMLDialogElement>(null);
  useEffect(() => {
    element.current?.showModal();
  }, []);
  return (
    // biome-ignore lint/a11y/useKeyWithClickEvents: the browser closes dialogs with Escape by itself
    <dialog
      ref={element}
      class={isWide ? "dialog wide" : "dialog"}
      aria-label={title}
      onCancel={(event) => {
        // The owner decides whether the dialog closes: it stays open to show the outcome of a pending write.
        if (!event.cancelable) return;
        event.preventDefault();
        onClose();
      }}
      onClose={() => {
        // Browsers let a page refuse Escape only once in a row. If the owner keeps the dialog, it opens again.
        onClose();
        setTimeout(() => element.current?.isConnected && element.current.showModal());
      }}
      onClick={(event) => {
        if (event.target === element.current) onClose();
      }}
    >
      <div class="dialog-body">
        <h2>{title}</h2>
        {children}
      </div>
    </dialog>
  );
}
