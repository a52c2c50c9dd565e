import type { JSX } from "preact";
import type { ByteText } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { addressOf } from "../place.js";

export interface UndoHintProps {
  /** A folder that holds all keys of the change. */
  readonly prefix: ByteText;
  /** At which those keys were as before the change. */
  readonly revision: number;
  /** Closes the dialog that holds the hint. */
  readonly onLeave: () => void;
}

/** Names the revision that undoes a change of many keys, and links to the page that restores it. */
export function UndoHint({ prefix, revision, onLeave }: UndoHintProps): JSX.Element {
  const words = useWords();
  const shown = formatNumber(revision, useCell(useConsole().preferences.language));
  return (
    <p class="undo">
      {words.undoHow(shown)}{" "}
      <a href={addressOf({ page: "folder", prefix, at: revision })} onClick={onLeave}>
        {words.openRevision}
      </a>
    </p>
  );
}
