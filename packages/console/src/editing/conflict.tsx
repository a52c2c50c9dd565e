/** What another client did to the key during an edit, and the offer to keep both changes. */

import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import type { ByteText } from "../basics/bytes.js";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import type { KeyValue } from "../gateway/api.js";
import { Outcome } from "../parts/outcome.js";
import { DiffView } from "../values/diff-view.js";
import { editableText } from "../values/text-edit.js";
import { mergeEdits } from "./merge.js";

export interface ConflictProps {
  /** The key when the edit began, and as the other client left it; undefined when it does not exist. */
  readonly origin: KeyValue | undefined;
  readonly theirs: KeyValue | undefined;
  /** Undefined while the user is typing. */
  readonly mine: ByteText | undefined;
  readonly onMerge: (value: ByteText) => void;
}

export function Conflict({ origin, theirs, mine, onMerge }: ConflictProps): JSX.Element {
  const words = useWords();
  const language = useCell(useConsole().preferences.language);
  const merged = useMemo(() => {
    if (origin === undefined || theirs === undefined || mine === undefined) return undefined;
    const isText = [origin.value, mine, theirs.value].every((value) => editableText(value) !== undefined);
    return isText ? mergeEdits(origin.value, mine, theirs.value) : undefined;
  }, [origin, theirs, mine]);
  if (theirs === undefined) return <Outcome kind="past">{words.deletedMeanwhile}</Outcome>;
  const revision = formatNumber(theirs.modRevision, language);
  return (
    <section class="conflict">
      <Outcome kind="past" key={revision}>
        <p>{origin === undefined ? words.createdMeanwhile(revision) : words.changedMeanwhile(revision)}</p>
        {origin !== undefined && origin.lease !== theirs.lease && <p>{words.leaseChangedMeanwhile}</p>}
      </Outcome>
      <h2>{words.theirChange}</h2>
      <DiffView before={origin?.value} after={theirs.value} />
      {merged !== undefined && merged !== mine && (
        <div class="actions">
          <button type="button" class="button" onClick={() => onMerge(merged)}>
            {words.keepBoth}
          </button>
          <span class="hint">{words.keepBothHow}</span>
        </div>
      )}
      {mine !== undefined && <h2>{words.yourWrite}</h2>}
    </section>
  );
}
