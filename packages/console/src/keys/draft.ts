/** An edit in progress. It is kept while the user looks at other keys, and the page asks before it is lost. */

import type { ByteText } from "../basics/bytes.js";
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
  /** The lease of the version that is restored, unless it has ended. */
  readonly formerLease?: string | undefined;
  /** The key that the text was made from; undefined for no such key. */
  readonly origin: KeyValue | undefined;
  /** What must still be there when it is written. After a conflict it is the other client's version. */
  readonly base: KeyValue | undefined;
  /** A write was refused because of another client's, and the text does not include that client's change. */
  readonly hasConflict: boolean;
}

/** By the address at which they are written. */
export type Drafts = Map<string, Draft>;
