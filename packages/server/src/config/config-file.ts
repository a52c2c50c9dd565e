/**
 * Reads the configuration file: YAML 1.1 or JSON, keys as in the flag table, without regard to case. Unknown keys are
 * ignored as etcd ignores them, but reported; a value that does not fit its flag is refused; null keeps the default.
 * Source: etcd server/embed/config.go configFromFile.
 */

import { hidden, isSecretFlag } from "@etcd-ts/cli";
import { formatDuration, parseDuration } from "@etcd-ts/cli/go-values";
import { legacyHookDecode } from "@exodus/bytes/encoding-lite.js";
import { isScalar, LineCounter, parseAllDocuments, visit } from "yaml";
import { cleanConfigText } from "./config-text.js";
import type { Note } from "./environment.js";
import { flagText, isBareNumber } from "./file-values.js";
import { FlagValues, kindOf, withoutDays } from "./flag-values.js";
import { type FlagSpec, flagNames, flagTable, isFlagName } from "./flags.js";
import { isDiscoveryUrl, legacySettings } from "./legacy-flags.js";
import { accepted, type Parsed, refused } from "./parsed.js";

/** Leaves of the file by lower-case dotted path. Sequences are leaves; scalars are text, as they were written. */
type Leaves = Map<string, unknown>;

/** The flag that each path sets. */
const flagOfPath: ReadonlyMap<string, string> = new Map([
  ...flagNames.filter((flag) => flagTable[flag].file !== "").map((flag) => [flagTable[flag].file, flag] as const),
  ...Array.from(legacySettings.keys(), (name) => [name, name] as const),
]);

export function readConfigFile(content: string | Uint8Array, notes: Note[]): Parsed<FlagValues> {
  // This is the Encoding Standard's "decode": UTF-8, unless a byte order mark says UTF-16. Invalid bytes become U+FFFD,
  // which does no harm in a comment, and which `flagText` refuses in a value.
  const root = parseRoot(cleanConfigText(typeof content === "string" ? content : legacyHookDecode(content)));
  if (root.kind === "refused") return root;
  const leaves: Leaves = new Map();
  collectLeaves(root.value, "", leaves);
  const values = new FlagValues();
  for (const [path, leaf] of leaves) {
    const flag = flagOfPath.get(path);
    if (flag === undefined) {
      const error = misplaced(path, leaf);
      if (error !== undefined) return refused(error);
      // `{password:x}` without a space is one key.
      if (leaf !== null)
        values.unknownKeys.set(path.replace(/[:=].*/s, ""), typeof leaf === "string" ? leaf : listText(leaf));
    } else if (leaf !== null) {
      const error = setFromFile(values, flag, leaf, notes);
      if (error !== undefined) return refused(`${path}: ${error}`);
    }
  }
  const discovery = leaves.get("discovery");
  if (isDiscoveryUrl(discovery)) values.setText("discovery", discovery);
  if (values.unknownKeys.size > 0) notes.push(unknownKeysNote([...values.unknownKeys.keys()]));
  return accepted(values);
}

function listText(leaf: unknown): string {
  return JSON.stringify(leaf).replace(/^\[\]$/, "");
}

/** This key has no flag either. An operator who sets it relies on other clients being refused. */
const clientCommonNames = "client-transport-security.allowed-cn";

/** Returns the error for a path that belongs to no flag, if it lies above or below a flag's path or must not be ignored. */
function misplaced(path: string, leaf: unknown): string | undefined {
  const isSet = (Array.isArray(leaf) || typeof leaf === "string") && leaf.length > 0;
  if (path === clientCommonNames && isSet) return `${path} is not supported yet`;
  for (const file of flagOfPath.keys()) {
    if (path.startsWith(`${file}.`)) return `${file}: must not be a mapping`;
    if (file.startsWith(`${path}.`) && leaf !== null) return `${path}: must be a mapping`;
  }
  return undefined;
}

/** A key such as `data_dir` stays without effect, as in etcd: obeying it could move a member away from its data. */
function unknownKeysNote(keys: readonly string[]): Note {
  const letters = (key: string): string => key.replace(/^etcd_|[^a-z\d]/g, "");
  const known = new Map(
    Array.from(flagOfPath).flatMap(([path, flag]) => [flag, path].map((key) => [letters(key), path] as const)),
  );
  const meant = keys.filter((key) => known.has(letters(key))).map((key) => [key, known.get(letters(key))] as const);
  const fields = { keys, ...(meant.length > 0 && { "did-you-mean": Object.fromEntries(meant) }) };
  return { level: "warn", message: "unrecognized keys in the configuration file", fields };
}

function parseRoot(text: string): Parsed<object> {
  if (text.includes("\0")) return refused("the configuration file has zero bytes in it; save it as UTF-8 text");
  const lineCounter = new LineCounter();
  // Its own way to show errors copies the line for each of them, of which a damaged file may have as many as characters.
  const documents = parseAllDocuments(text, { version: "1.1", uniqueKeys: false, prettyErrors: false, lineCounter });
  const [error] = documents.flatMap(({ errors }) => errors);
  if (error !== undefined) {
    const [, foreign] = /^[ \t]*(\/\/|\/\*|```)/m.exec(text) ?? [];
    const hint = foreign === undefined ? "" : ` (remove the lines that begin with ${foreign}; comments begin with #)`;
    const { line, col } = lineCounter.linePos(error.pos[0]);
    const source = text.split("\n")[line - 1] ?? "";
    // The library's messages may repeat a part of the line.
    const what = (source.match(/[\w-]+(?=["']?:)/g) ?? []).some(isSecretFlag) ? "invalid syntax" : error.message;
    return refused(`error converting YAML to JSON: ${what} at line ${line}, column ${col}${hint}`);
  }
  const [document, second] = documents.filter(({ contents }) => !isScalar(contents) || contents.value !== null);
  if (second !== undefined) return refused('the configuration file has more than one document; remove the "---" line');
  if (document === undefined) return accepted({});
  let root: unknown;
  try {
    // The flag says what a scalar is, not YAML: a member may be named `no` or `007`.
    visit(document, {
      Scalar(key, node) {
        if (key !== "key" && node.value !== null) node.value = node.source;
      },
    });
    root = JSON.parse(JSON.stringify(document.toJS()));
  } catch (error) {
    // An unknown alias may be a password that begins with `*`.
    const what = (error instanceof Error ? error.message : String(error)).replace(
      /^(Unresolved alias.*?\)): .*/s,
      "$1",
    );
    return refused(`error converting YAML to JSON: ${what}`);
  }
  if (root === null) return accepted({});
  if (typeof root === "object" && !Array.isArray(root)) return accepted(root);
  return refused('the configuration file must hold a mapping, with lines such as "name: value"');
}

function collectLeaves(node: object, prefix: string, leaves: Leaves): void {
  for (const [key, value] of Object.entries(node)) {
    const path = `${prefix}${key.trim().toLowerCase()}`;
    if (typeof value === "object" && value !== null && !Array.isArray(value)) collectLeaves(value, `${path}.`, leaves);
    else leaves.set(path, value);
  }
}

/** Sets one flag; returns what is wrong with the leaf, if anything. */
function setFromFile(values: FlagValues, flag: string, leaf: unknown, notes: Note[]): string | undefined {
  const kind = kindOf(flag) ?? "string";
  const text = flagText(kind, typeof leaf === "string" ? withoutDays(flag, leaf) : leaf);
  if (text.kind === "refused") return isSecretFlag(flag) ? text.error.replace(/^[“”„‘’].*[“”‘’]/, hidden) : text.error;
  if (text.value === "" && kind === "choice") return undefined;
  if (isFlagName(flag) && flagTable[flag].fileSequence === true && Array.isArray(leaf)) {
    // Its items may have commas in them.
    values.setList(
      flag,
      leaf.map((item: string) => item.trim()),
    );
    return undefined;
  }
  if (kind === "duration" && isBareNumber(leaf)) {
    const spec = isFlagName(flag) ? flagTable[flag] : undefined;
    const advice = missingUnit(String(leaf), parseDuration(text.value) ?? 0, spec);
    // etcd starts with such a value. Our own settings are refused: a tiny retention would delete backups.
    if (advice !== undefined && spec?.group === "etcd-ts") return advice;
    if (advice !== undefined) notes.push({ level: "warn", message: `${flag}: ${advice}`, fields: { flag } });
  }
  const error = values.setText(flag, text.value);
  // etcd checks this choice only on the command line, and never uses it.
  if (flag === "v2-deprecation") return undefined;
  return error === "parse error" ? `${JSON.stringify(text.value)} is not a whole number in digits alone` : error;
}

/** What to say of a number of nanoseconds that is far too small for its setting; undefined when it is plausible. */
function missingUnit(number: string, ms: number, spec: FlagSpec | undefined): string | undefined {
  const defaultMs = parseDuration(spec?.default ?? "") ?? 0;
  if (ms <= 0 || ms >= Math.min(1000, Math.max(1, defaultMs / 1000))) return undefined;
  const unit = defaultMs === 0 ? "s" : (/[a-z]+$/.exec(spec?.default ?? "")?.[0] ?? "s");
  return `${number} without a unit means nanoseconds (${formatDuration(ms)}); write a unit, as in ${number}${unit}`;
}
