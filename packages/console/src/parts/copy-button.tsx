import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useWords } from "../context.js";
import { Icon } from "./icon.js";

/** Copies a text and says for a moment that it did. */
export function CopyButton({ text, label }: { readonly text: string; readonly label?: string }): JSX.Element {
  const words = useWords();
  const [isDone, setDone] = useState(false);
  const copy = async (): Promise<void> => {
    await copyText(text);
    setDone(true);
    setTimeout(() => setDone(false), 1500);
  };
  return (
    <button type="button" class="button quiet" onClick={() => void copy()} title={label ?? words.copy}>
      <Icon name={isDone ? "check" : "copy"} />
      <span class={label === undefined ? "unseen" : ""}>{isDone ? words.copied : (label ?? words.copy)}</span>
    </button>
  );
}

/** Browsers offer the clipboard to pages over HTTPS or from this machine; elsewhere a selected text is copied. */
async function copyText(text: string): Promise<void> {
  if (isSecureContext) return navigator.clipboard.writeText(text);
  // The text goes into the event, because a text area would turn its CRLF into LF.
  const onCopy = (event: ClipboardEvent): void => {
    event.clipboardData?.setData("text/plain", text);
    event.preventDefault();
  };
  const field = document.createElement("textarea");
  field.value = text;
  document.body.append(field);
  field.select();
  document.addEventListener("copy", onCopy);
  document.execCommand("copy");
  document.removeEventListener("copy", onCopy);
  field.remove();
}
