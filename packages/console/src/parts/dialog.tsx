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
    const opener = document.activeElement;
    element.current?.showModal();
    return () => {
      // A dialog that is removed without being closed does not give the focus back.
      if (opener instanceof HTMLElement && document.activeElement === document.body)
        opener.focus({ preventScroll: true });
    };
  }, []);
  // A drag that begins or ends inside, as when text is selected, is also reported as a click on the dialog.
  const beganOutside = useRef(false);
  const isOutside = ({ target, clientX: x, clientY: y }: MouseEvent): boolean => {
    const box = element.current?.getBoundingClientRect();
    if (box === undefined || target !== element.current) return false;
    return x < box.left || x > box.right || y < box.top || y > box.bottom;
  };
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
      onPointerDown={(event) => {
        beganOutside.current = isOutside(event);
      }}
      onClick={(event) => {
        // The second half of a double click on the button that opened it does not close it.
        if (beganOutside.current && isOutside(event) && event.detail <= 1) onClose();
      }}
    >
      <div class="dialog-body">
        <h2>{title}</h2>
        {children}
      </div>
    </dialog>
  );
}
