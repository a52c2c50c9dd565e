/** An edit in progress. It is kept while the user looks at other keys, and the page asks before it is lost. */

import { useRef, useState } from "preact/hooks";
import type { ByteText } from "../basics/bytes.js";
import { useConsole } from "../context.js";
import type { Syntax } from "../editing/syntax.js";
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
  /** The bytes that the edit began with: the current value, one that is restored, or a file. */
  readonly original: ByteText;
  /** With its line endings as they are stored; undefined for a binary value, which is written as it is. */
  readonly text: string | undefined;
  /** Undefined until the user chooses one. */
  readonly syntax: Syntax | undefined;
  readonly lifetime: Lifetime;
  /** The key that the text was made from; undefined for no such key. */
  readonly origin: KeyValue | undefined;
  /** What must still be there when it is written. After a conflict it is the other client's version. */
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
