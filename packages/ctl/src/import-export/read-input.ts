/** Reads the file of `etcdctl import`, and refuses it as a whole before the cluster is contacted. */

import { createReadStream } from "node:fs";
import { basename } from "node:path";
import { ExitCode, ExitError, fileErrorText, type Io } from "@etcd-ts/cli";
import { asFolder, type ByteText, encodeText } from "../transfer/bytes.js";
import { decodeFile } from "../transfer/file-text.js";
import { ImportError, type ImportProblem } from "../transfer/import-error.js";
import { fileBytesMax } from "../transfer/import-formats.js";
import {
  acceptedFormats,
  importCaveats,
  importWords,
  problemText,
  problemTextWithoutValues,
} from "../transfer/import-words.js";
import type { Entry } from "../transfer/key-file.js";
import { formatOfName, type ReadImport, readImport } from "../transfer/read-import.js";
import type { ImportOptions } from "./import-options.js";
import { counted, keyText, listed } from "./import-text.js";

export interface Input {
  /** In the order of the keys. */
  readonly entries: readonly Entry[];
  /** Every key begins with it. */
  readonly prefix: ByteText;
  readonly separator: ByteText;
}

/** Warnings go to standard error. Throws `ExitError`. */
export async function readInput(io: Io, options: ImportOptions): Promise<Input> {
  const { path, format, deletes } = options;
  const name = path === "-" ? "standard input" : path;
  const [typed, separator] = [encodeText(options.prefix), encodeText(options.separator)];
  const destination = { prefix: asFolder(typed, separator), separator: separator || "/" };
  try {
    const bytes = path === "-" ? await io.readInput(fileBytesMax) : await readFile(path);
    if (bytes.length > fileBytesMax) throw new ImportError({ kind: "tooLarge" });
    const file = await readImport({ name: basename(path), bytes }, format, destination, () => import("yaml"));
    const guess = format === undefined ? guessedFormat(file, path) : undefined;
    if (guess !== undefined) io.error(`The file is read as ${guess}. To choose the format, add --format.\n`);
    // For an export the prefix means what it meant for `etcdctl export`.
    const prefix = file.format === "keys" ? typed : destination.prefix;
    const outside = file.entries.filter(({ key }) => !key.startsWith(prefix)).map(({ key }) => keyText(key));
    if (outside.length > 0) {
      throw refusal(
        name,
        `An export keeps its key names, and these are outside --prefix=${keyText(prefix)}: ${listed(outside)}.`,
      );
    }
    if (file.isPartial && deletes) throw refusal(name, `${partial} --delete would remove the rest.`);
    for (const warning of warningsOf(file, bytes, prefix, options)) io.error(`Warning: ${warning}\n`);
    return { entries: file.entries.toSorted((a, b) => (a.key < b.key ? -1 : 1)), prefix, separator };
  } catch (error) {
    if (!(error instanceof ImportError)) throw error;
    const { line, problem } = error;
    const cause = options.hidesValues ? problemTextWithoutValues(problem) : problemText(problem, importWords);
    const hint = format === undefined ? formatHint(problem, path) : "";
    throw refusal(line === undefined ? name : `${name}, line ${line}`, cause + hint);
  }
}

/** Returns undefined if the file's name states the format, or if etcdctl has written the file. */
function guessedFormat({ format, isFromConsul }: ReadImport, path: string): string | undefined {
  if (format === "keys") return isFromConsul === true ? "Consul's export" : undefined;
  return format === formatOfName(path) ? undefined : { json: "plain JSON", yaml: "YAML", env: ".env" }[format];
}

function formatHint({ kind }: ImportProblem, path: string): string {
  // Plain JSON with a list named "keys", such as a set of web keys, looks like a faulty export.
  if (kind === "unknownField" || kind === "notEntry")
    return " The file was read as an export. If it is plain JSON, add --format=json.";
  if (kind === "otherFormat") return " For example, --format=env reads it by the rules of .env.";
  if (formatOfName(path) !== undefined || (kind !== "yaml" && kind !== "notAssignment")) return "";
  return ` The file was read as ${kind === "yaml" ? "YAML" : ".env"}. ${acceptedFormats}`;
}

const partial = "etcdctl get stopped at its --limit, so the file holds only a part of the range.";

export function refusal(place: string, cause: string): ExitError {
  return new ExitError(ExitCode.invalidInput, `${place}: ${cause} Nothing was changed.`);
}

/** Returns true if all keys begin with the prefix twice, as when a plain file has whole key names. */
export function repeatPrefix(entries: readonly Entry[], prefix: ByteText): boolean {
  return prefix !== "" && entries.every(({ key }) => key.startsWith(prefix + prefix));
}

/** It stops one byte beyond the limit, because a pipe or a device has no size to ask for. */
async function readFile(path: string): Promise<Uint8Array> {
  try {
    return Buffer.concat(await createReadStream(path, { end: fileBytesMax }).toArray());
  } catch (error) {
    throw new ExitError(ExitCode.io, fileErrorText(error, path));
  }
}

function warningsOf(
  file: ReadImport,
  bytes: Uint8Array,
  prefix: ByteText,
  { deletes }: ImportOptions,
): readonly string[] {
  const { format, entries, caveats = [], isPartial, jsonValueCount } = file;
  const warnings = [...caveats].map(([caveat, names]) => `${importCaveats[caveat]} ${listed(names)}`);
  if (isPartial) warnings.push(partial);
  const [first] = entries;
  if (format !== "keys" && first !== undefined && repeatPrefix(entries, prefix)) {
    warnings.push(`The names in the file go under --prefix, so all keys have it twice, as in ${keyText(first.key)}.`);
  }
  if (format === "keys" && jsonValueCount > 0) {
    warnings.push(
      `Values that are not strings are stored as JSON text. The file has ${counted(jsonValueCount, "such value")}.`,
    );
  }
  // Unlike JSON, these formats are still valid when they are cut short.
  if (deletes && (format === "yaml" || format === "env") && !/[\r\n]\s*$/.test(decodeFile(bytes).slice(-100))) {
    warnings.push(
      "The last line has no line ending. If the file was cut short, --delete removes the keys that it has lost.",
    );
  }
  return warnings;
}
