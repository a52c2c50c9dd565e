/** A plain configuration file as names and values, before they are given a prefix. */

import { StringMap } from "@etcd-ts/api";
import { type ByteText, showKey } from "./bytes.js";
import { ImportError } from "./import-error.js";
import type { Entry } from "./key-file.js";

/** A rule of the file's format that has made a value differ from what its author may have meant. */
export type Caveat = "cutAtHash" | "escapedLineFeed" | "redefined" | "consulFlags";

export interface Setting {
  /** The names from the top of the file down to the value. */
  readonly path: readonly ByteText[];
  readonly value: ByteText;
  /** It is a list or an empty object, and `value` is its JSON text. */
  readonly isJson: boolean;
  /** Counting lines takes a pass over the file, so it is done only for an error. */
  readonly line: () => number;
  readonly caveats?: readonly Caveat[];
}

export interface Destination {
  readonly prefix: ByteText;
  readonly separator: ByteText;
}

/** Two settings may have one key only if they have one value. Throws `ImportError`. */
export function entriesOf(settings: readonly Setting[], { prefix, separator }: Destination): readonly Entry[] {
  if (settings.length === 0) throw new ImportError({ kind: "noKeys" });
  const entries = new StringMap<Entry>();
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

/** The names of the settings that each caveat applies to, as `showKey` writes them. */
export function caveatsOf(settings: readonly Setting[]): ReadonlyMap<Caveat, readonly string[]> {
  const names = new Map<Caveat, string[]>();
  for (const { path, caveats = [] } of settings) {
    for (const caveat of caveats) {
      const list = names.get(caveat) ?? [];
      names.set(caveat, list);
      list.push(showKey(path.join(".").slice(0, 200)));
    }
  }
  return names;
}
