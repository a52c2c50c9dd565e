/** A plain configuration file as names and values, before they are given a prefix. */

import { type ByteText, showKey } from "../basics/bytes.js";
import { ImportError } from "./import-error.js";
import type { Entry } from "./key-file.js";

export interface Setting {
  /** The names from the top of the file down to the value. */
  readonly path: readonly ByteText[];
  readonly value: ByteText;
  /** It is a list or an empty object, and `value` is its JSON text. */
  readonly isJson: boolean;
  /** Counting lines takes a pass over the file, so it is done only for an error. */
  readonly line: () => number;
}

export interface Destination {
  readonly prefix: ByteText;
  readonly separator: ByteText;
}

/** Two settings may have one key only if they have one value. Throws `ImportError`. */
export function entriesOf(settings: readonly Setting[], { prefix, separator }: Destination): readonly Entry[] {
  if (settings.length === 0) throw new ImportError({ kind: "noKeys" });
  const entries = new Map<ByteText, Entry>();
  for (const { path, value, line } of settings) {
    const key = prefix + path.join(separator);
    if (key === "") throw new ImportError({ kind: "badName" }, line());
    if ((entries.get(key)?.value ?? value) !== value) {
      throw new ImportError({ kind: "duplicateKey", key: showKey(key.slice(0, 200)) }, line());
    }
    entries.set(key, { key, value });
  }
  return [...entries.values()];
}
