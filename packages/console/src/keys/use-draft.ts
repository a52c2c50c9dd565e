/** Connects an editor with the draft that the page keeps for its address. */

import { useRef, useState } from "preact/hooks";
import { useConsole } from "../context.js";
import type { Draft } from "./draft.js";

export interface DraftState {
  readonly draft: Draft;
  readonly change: (part: Partial<Draft>) => void;
  readonly forget: () => void;
}

/** `first` is what to begin with when nothing is kept for the address. */
export function useDraft(address: string, first: () => Draft): DraftState {
  const { drafts } = useConsole();
  const [draft, setDraft] = useState(() => drafts.get(address) ?? first());
  // A file or a response may arrive after the user has typed more.
  const latest = useRef(draft);
  return {
    draft,
    change: (part) => {
      latest.current = { ...latest.current, ...part };
      drafts.set(address, latest.current);
      setDraft(latest.current);
    },
    forget: () => drafts.delete(address),
  };
}
