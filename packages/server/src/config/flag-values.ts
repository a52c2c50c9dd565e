/** Values of flags: how the text of each kind is read, and a typed record of one value for every flag. */

import { assert } from "@etcd-ts/api";
import { daysAsHours } from "@etcd-ts/cli";
import { parseBool, parseDuration, parseInteger } from "@etcd-ts/cli/go-values";
import { type MemberUrl, parseUrl } from "@etcd-ts/store";
import { type FeatureGates, parseFeatureGates } from "./feature-gates.js";
import { type FlagKind, type FlagName, type FlagSpec, flagNames, type flags, flagTable, isFlagName } from "./flags.js";
import { legacyFlags, legacyKind } from "./legacy-flags.js";
import { parseUrlList } from "./member-url.js";
import { accepted, type Parsed, refused } from "./parsed.js";

interface ValueOfKind {
  readonly bool: boolean;
  readonly choice: string;
  /** Durations are in milliseconds. */
  readonly duration: number;
  readonly gates: FeatureGates;
  readonly ignored: string;
  readonly int: number;
  readonly list: readonly string[];
  readonly origins: readonly string[];
  readonly set: readonly string[];
  readonly string: string;
  readonly uint: number;
  readonly uint32: number;
  readonly urls: readonly MemberUrl[];
}

export type FlagValue<Name extends FlagName> = ValueOfKind[(typeof flags)[Name]["kind"]];

const integerRanges = {
  int: { lo: -(2n ** 63n), hi: 2n ** 63n - 1n },
  uint: { lo: 0n, hi: 2n ** 64n - 1n },
  uint32: { lo: 0n, hi: 2n ** 32n - 1n },
};

/** Reads a flag's text. The error is what Go's flag package prints after the colon. */
export function parseFlagText(
  spec: Pick<FlagSpec, "choices" | "kind" | "namesWrongChoice">,
  text: string,
): Parsed<ValueOfKind[FlagKind]> {
  switch (spec.kind) {
    case "string":
    case "ignored":
      return accepted(text);
    case "bool":
      return parsedOr(parseBool(text), "parse error");
    case "duration":
      return parsedOr(parseDuration(text), "parse error");
    case "choice":
      if (spec.choices?.includes(text) === true) return accepted(text);
      return refused(spec.namesWrongChoice === true ? `invalid value ${JSON.stringify(text)}` : "invalid value");
    case "int":
    case "uint":
    case "uint32":
      return parseIntegerText(text, integerRanges[spec.kind]);
    case "list":
      return accepted(splitList(text));
    case "set":
      return accepted([...new Set(splitList(text))].sort());
    case "urls":
      return text === "" ? accepted([]) : parseUrlList(text);
    case "origins":
      return parseOrigins(text);
    case "gates":
      return parseFeatureGates(text);
  }
}

/** The kind of a flag of today or of an earlier etcd; undefined for any other name. */
export function kindOf(name: string): FlagKind | undefined {
  const legacy = legacyFlags.get(name);
  return isFlagName(name) ? flagTable[name].kind : legacy && legacyKind(legacy);
}

/** Times that etcd takes as bare numbers, with their unit in milliseconds. A duration such as `1s` is accepted too. */
const unitsMs: Readonly<Partial<Record<FlagName, number>>> = {
  "heartbeat-interval": 1,
  "election-timeout": 1,
  "auth-token-ttl": 1000,
};

/** Backups are kept for days, for which Go's durations have no unit. */
export function withoutDays(name: string, text: string): string {
  return name === "backup-retention" ? daysAsHours(text) : text;
}

function inFlagUnits(name: FlagName, text: string): string {
  const count = (parseDuration(text) ?? Number.NaN) / (unitsMs[name] ?? Number.NaN);
  return Number.isInteger(count) && /[a-z]$/.test(text) ? String(count) : text;
}

/** One value for every flag: the default, until it is set from somewhere. */
export class FlagValues {
  /** The keys of a configuration file that set no flag, with their values as text. */
  readonly unknownKeys: Map<string, string> = new Map();
  readonly #values = new Map<FlagName, ValueOfKind[FlagKind]>();
  readonly #set = new Set<FlagName>();
  readonly #texts = new Map<string, string>();

  get<Name extends FlagName>(name: Name): FlagValue<Name> {
    // The setters keep what the flag's kind says, which the map's type cannot express.
    return (this.#values.get(name) ?? defaultValues.get(name)) as FlagValue<Name>;
  }

  /** Returns true when the flag was set, be it to its default. */
  isSet(name: FlagName): boolean {
    return this.#set.has(name);
  }

  /** The text that a flag, or a legacy flag, was set to. */
  textOf(name: string): string | undefined {
    return this.#texts.get(name);
  }

  /**
   * Reads and keeps the text of a flag that `kindOf` knows; returns what is wrong with it, if anything. An empty URL list
   * keeps the default. Legacy flags have their effect once `applyLegacyFlags` is called.
   */
  setText(name: string, text: string): string | undefined {
    const result = isFlagName(name)
      ? parseFlagText(flagTable[name], inFlagUnits(name, withoutDays(name, text)))
      : parseFlagText({ kind: kindOf(name) ?? "string" }, text);
    if (result.kind === "refused") return result.error;
    this.#texts.set(name, text);
    if (!isFlagName(name)) return undefined;
    this.#set.add(name);
    if (text !== "" || flagTable[name].kind !== "urls") this.#values.set(name, result.value);
    return undefined;
  }

  /** Sets a flag of kind `duration`. */
  setDuration(name: FlagName, ms: number): void {
    this.#keep(name, ms);
  }

  /** Sets a flag of kind `list` or `set`. */
  setList(name: FlagName, items: readonly string[]): void {
    this.#keep(name, flagTable[name].kind === "set" ? [...new Set(items)].sort() : [...items]);
  }

  #keep(name: FlagName, value: ValueOfKind[FlagKind]): void {
    this.#set.add(name);
    this.#values.set(name, value);
  }
}

const defaultValues: ReadonlyMap<FlagName, ValueOfKind[FlagKind]> = new Map(
  flagNames.map((name) => {
    const result = parseFlagText(flagTable[name], flagTable[name].default);
    assert(result.kind === "ok", `the default of --${name} can be read`);
    return [name, result.value];
  }),
);

function splitList(text: string): string[] {
  return text === "" ? [] : text.split(",");
}

function parsedOr<Value>(value: Value | undefined, error: string): Parsed<Value> {
  return value === undefined ? refused(error) : accepted(value);
}

function parseIntegerText(text: string, range: { readonly lo: bigint; readonly hi: bigint }): Parsed<number> {
  const result = parseInteger(text, range);
  switch (result.kind) {
    case "integer":
      return accepted(result.value);
    case "syntax":
      return refused("parse error");
    case "range":
      return refused("value out of range");
  }
}

function parseOrigins(text: string): Parsed<readonly string[]> {
  const origins = new Set<string>();
  for (const part of splitList(text)) {
    if (part === "*") {
      origins.add(part);
      continue;
    }
    const url = parseUrl(part);
    // Unlike a member's URL, an origin needs no port. One that was copied from an address bar ends in a slash.
    const isOrigin = /^https?:\/\/[^\s/?#@*\\]+\/?$/i.test(part.trim()) && URL.canParse(part);
    if (url.kind === "valid") origins.add(url.url.text);
    else if (isOrigin) origins.add(new URL(part).origin);
    else return refused(url.message);
  }
  return accepted([...origins].sort());
}
