/** How results are written: simple, table, json, fields. Source: etcd etcdutl/etcdutl/printer*.go. */

import { ExitCode, ExitError, type FlagValues, table } from "@etcd-ts/cli";

export interface Result {
  /** Column heads of the table. */
  readonly heads: readonly string[];
  /** The only row, as the simple form and the table show it. */
  readonly row: readonly string[];
  readonly json: Readonly<Record<string, string | number>>;
  /** Lines of the form `"Name" : value`. */
  readonly fields: readonly (readonly [name: string, value: string | number])[];
}

type Format = (result: Result) => string;

const formats: ReadonlyMap<string, Format> = new Map<string, Format>([
  ["simple", ({ row }) => `${row.join(", ")}\n`],
  ["json", ({ json }) => `${JSON.stringify(json)}\n`],
  ["fields", ({ fields }) => fields.map(([name, value]) => `"${name}" : ${value}\n`).join("")],
  ["table", ({ heads, row }) => table(heads, [row])],
  [
    "protobuf",
    () => {
      throw new ExitError(ExitCode.badFeature, "protobuf not supported as output format");
    },
  ],
]);

/** Of `--write-out`, looked up before the work is done. Throws `ExitError`. */
export function formatOf(flags: FlagValues): Format {
  const format = formats.get(flags.string("write-out"));
  if (format === undefined) throw new ExitError(ExitCode.badFeature, "unsupported output format");
  return format;
}
