/**
 * The API report of a package: its exports and every type that they reach, as plain data. Reports of releases are
 * committed, so comparing with a release needs neither its source nor the compiler that built it.
 */

/** A primitive, a literal or a library's type by its name; `*` for anything; `#Name` for an entry of `types`. */
export type Shape = string | Union | Generic | Structure;

export interface Union {
  readonly union: readonly Shape[];
}

/** A type with type arguments: an array, a tuple, a library's type by its name, or `#Name`. */
export interface Generic {
  readonly generic: string;
  readonly of: readonly Shape[];
}

export interface Structure {
  /** The names of optional members end with `?`. */
  readonly members?: Readonly<Record<string, Shape>>;
  readonly calls?: readonly Signature[];
  readonly constructs?: readonly Signature[];
  /** The values of an index signature. */
  readonly values?: Shape;
  /** Types of libraries that it extends. Their members are not listed. */
  readonly bases?: readonly string[];
  /** An instance of a class: programs do not implement it, they pass on what the library made. */
  readonly isClass?: true;
}

export interface Signature {
  /** In order. The names of optional parameters end with `?`; that of a rest parameter starts with `...`. */
  readonly takes: Readonly<Record<string, Shape>>;
  readonly returns: Shape;
}

export interface Report {
  /** By `ENTRY_POINT value NAME` or `ENTRY_POINT type NAME`. */
  readonly exports: Readonly<Record<string, Shape>>;
  readonly types: Readonly<Record<string, Shape>>;
}

/** JSON with one export or type per line, sorted, so that two reports can be read side by side. */
export function formatReport({ exports, types }: Report): string {
  const lines = (table: Report["types"]): string =>
    Object.keys(table)
      .sort()
      .map((name) => `${JSON.stringify(name)}: ${JSON.stringify(table[name])}`)
      .join(",\n");
  return `{"exports": {\n${lines(exports)}\n},\n"types": {\n${lines(types)}\n}}\n`;
}
