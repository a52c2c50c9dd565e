import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { showKey } from "../basics/bytes.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import type { KeyValue } from "../gateway/api.js";
import { Dialog } from "../parts/dialog.js";
import { Outcome } from "../parts/outcome.js";
import { useAction } from "../parts/use-action.js";

/** Deletes a key if it is still the one that was looked at. */
export function DeleteKey(props: { readonly current: KeyValue; readonly onClose: () => void }): JSX.Element {
  const { onClose } = props;
  // The one that somebody decided about, whatever comes meanwhile.
  const [current] = useState(props.current);
  const words = useWords();
  const { api, preferences } = useConsole();
  const { run, stop, isPending, error } = useAction(`${words.delete} ${showKey(current.key)}`);
  const [isChanged, setChanged] = useState(false);
  const remove = async (): Promise<boolean> => {
    const result = await api.deleteKey(current);
    // The key may have been deleted by another client, or by an earlier attempt whose response was lost.
    const isGone = result.kind === "written" || result.current === undefined;
    setChanged(!isGone);
    return isGone;
  };
  const close = isPending ? stop : onClose;
  const revision = formatNumber(current.modRevision, preferences.language.value);
  return (
    <Dialog title={words.deleteThisKey} onClose={close}>
      <p class="mono">{showKey(current.key)}</p>
      <p>{words.deletedIfUnchanged(revision)}</p>
      {isChanged && <Outcome kind="past">{words.changedNotDeleted}</Outcome>}
      {error !== undefined && <Outcome error={error} />}
      <div class="actions">
        <button
          type="button"
          class="button danger filled"
          disabled={isChanged || isPending}
          onClick={() => run(remove, onClose)}
        >
          {words.delete}
        </button>
        <button type="button" class="button" onClick={close}>
          {isPending ? words.stopWaiting : words.cancel}
        </button>
      </div>
    </Dialog>
  );
}
