/**
 * The revision is etcd's clock: it counts every write. Here it runs, and can be set back to see the keys as they were.
 */

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { useCell } from "../basics/cell.js";
import { formatNumber } from "../basics/format.js";
import { useConsole, useWords } from "../context.js";
import { Dialog } from "../parts/dialog.js";
import type { Place } from "../place.js";

export function RevisionControl({ place }: { readonly place: Place }): JSX.Element {
  const words = useWords();
  const { api, preferences, whereabouts } = useConsole();
  const language = useCell(preferences.language);
  const now = useCell(api.position)?.revision ?? 0;
  const [isAsking, setAsking] = useState(false);
  const at = "at" in place ? place.at : undefined;
  const backToNow = (): void => {
    if (place.page === "key") whereabouts.go({ page: "key", key: place.key });
    else if (place.page === "folder") whereabouts.go({ page: "folder", prefix: place.prefix });
  };
  return (
    <div class="revision">
      {at !== undefined && (
        <button type="button" class="button" onClick={backToNow}>
          {words.backToNow}
        </button>
      )}
      <button type="button" class="revision-clock" title={words.lookBack} onClick={() => setAsking(true)}>
        <span>{at === undefined ? words.revision : words.asOfRevision}</span>
        <b key={now}>{formatNumber(at ?? now, language)}</b>
      </button>
      {isAsking && <RevisionDialog place={place} now={now} onClose={() => setAsking(false)} />}
    </div>
  );
}

interface RevisionDialogProps {
  readonly place: Place;
  readonly now: number;
  readonly onClose: () => void;
}

function RevisionDialog({ place, now, onClose }: RevisionDialogProps): JSX.Element {
  const words = useWords();
  const { whereabouts } = useConsole();
  const [revision, setRevision] = useState(
    String("at" in place && place.at !== undefined ? place.at : Math.max(1, now - 1)),
  );
  const go = (event: Event): void => {
    event.preventDefault();
    onClose();
    const at = Number(revision);
    whereabouts.go(
      place.page === "key"
        ? { page: "key", key: place.key, at }
        : { page: "folder", prefix: place.page === "folder" ? place.prefix : "", at },
    );
  };
  return (
    <Dialog title={words.lookBack} onClose={onClose}>
      <form onSubmit={go}>
        <p>{words.lookBackHow}</p>
        <label class="field">
          <span>{words.revision}</span>
          <input
            type="number"
            class="mono"
            min={1}
            max={now}
            required
            value={revision}
            onInput={({ currentTarget }) => setRevision(currentTarget.value)}
          />
        </label>
        <div class="actions">
          <button type="submit" class="button primary">
            {words.lookBackGo}
          </button>
          <button type="button" class="button" onClick={onClose}>
            {words.cancel}
          </button>
        </div>
      </form>
    </Dialog>
  );
}
