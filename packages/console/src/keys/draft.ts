/** An edit in progress. It is kept while the user looks at other keys, and the page asks before it is lost. */

import { useState } from "preact/hooks";
import type { ByteText } from "../basics/bytes.js";
import { useConsole } from "../context.js";
import type { KeyValue } from "../gateway/api.js";

/** How long a key is to live. */
export type Lifetime =
  | { readonly kind: "forever" }
  /** With a lease that there is already. */
  | { readonly kind: "lease"; readonly id: string }
  /** With a lease of its own, granted when the key is written. `seconds` is the text of the field, as typed. */
  | { readonly kind: "seconds"; readonly seconds: string };

export interface Draft {
  /** The key, as it is shown. */
  readonly name: string;
  /** The bytes that the edit began with: the current value, or the one being restored. */
  readonly original: ByteText;
  /** The content of the text area; undefined for a binary value, which is written as it is. */
  readonly text: string | undefined;
  readonly lifetime: Lifetime;
  /** What the text was made from, and must still be there when it is written; undefined for no such key. */
  readonly base: KeyValue | undefined;
}

/** By the address at which they are written. */
export type Drafts = Map<string, Draft>;

export interface DraftState {
  readonly draft: Draft;
  readonly change: (part: Partial<Draft>) => void;
  readonly forget: () => void;
}

/** `first` is what to begin with when nothing is kept for the address. */
export function useDraft(address: string, first: () => Draft): DraftState {
  const { drafts } = useConsole();
  const [draft, setDraft] = useState(() => drafts.get(address) ?? first());
  return {
    draft,
    change: (part) => {
      const changed = { ...draft, ...part };
      drafts.set(address, changed);
      setDraft(changed);
    },
    forget: () => drafts.delete(address),
  };
}
