/**
 * Command-line flags as Go programs take them: anywhere among the arguments, `--name value` or `--name=value`, `-w
 * json` or `-wjson`, a bool without a value or as `--name=false`, nothing after `--`.
 *
 * Source: github.com/spf13/pflag, whose texts users meet. commander has no bools with values.
 */

import { daysAsHours } from "./days.js";
import { formatDuration, parseBool, parseDurationMs, parseInt64, parseUint64, quote } from "./go-text.js";
import { formatList, parseList } from "./list-values.js";
import { shownArgument } from "./secrets.js";

export type FlagType = "bool" | "string" | "int" | "uint" | "int64" | "duration" | "strings";

export interface FlagSpec {
  readonly name: string;
  readonly short?: string;
  readonly type: FlagType;
  readonly default: string;
  readonly help: string;
  /** Works, but help does not list it. */
  readonly hidden?: boolean;
  /** Refused when missing. */
  readonly required?: true;
  /** The duration may also be given in days. */
  readonly takesDays?: true;
  /** The command reads the `occurrences` of this list itself, so a quote is a character like any other. */
  readonly takesPaths?: true;
  /** Values that shells may offer. */
  readonly values?: readonly string[];
}

/** What pflag calls the type in help. */
export const typeNames: Readonly<Record<FlagType, string>> = {
  bool: "",
  string: "string",
  int: "int",
  uint: "uint",
  int64: "int",
  duration: "duration",
  strings: "strings",
};

/** Refused flags: the command's usage is shown. */
export class FlagError extends Error {
  override readonly name = "FlagError";
}

/** Values by flag name. */
export class FlagValues {
  readonly #specs: ReadonlyMap<string, FlagSpec>;
  readonly #given: Map<string, readonly string[]> = new Map();

  constructor(specs: readonly FlagSpec[]) {
    this.#specs = new Map(specs.map((spec) => [spec.name, spec]));
  }

  /** Given on the command line, or by `set`. */
  has(name: string): boolean {
    return this.#given.has(name);
  }

  /** Throws FlagError for a value that is not of the flag's type. */
  set(name: string, text: string): void {
    const spec = this.#spec(name);
    const value = spec.takesDays === true ? daysAsHours(text) : text;
    try {
      if (spec.takesPaths !== true) check(spec.type, value);
    } catch (error) {
      const shown = spec.short === undefined ? `--${name}` : `-${spec.short}, --${name}`;
      const why = error instanceof Error ? error.message : String(error);
      throw new FlagError(`invalid argument ${quote(value)} for ${quote(shown)} flag: ${why}`);
    }
    this.#given.set(name, spec.type === "strings" ? [...this.occurrences(name), value] : [value]);
  }

  /** Returns the value of each occurrence of a list flag, without splitting it at commas. */
  occurrences(name: string): readonly string[] {
    return this.#given.get(name) ?? [];
  }

  string(name: string): string {
    return this.#given.get(name)?.join(",") ?? this.#spec(name).default;
  }

  bool(name: string): boolean {
    return parseBool(this.string(name));
  }

  number(name: string): number {
    return Number(parseInt64(this.string(name), 0));
  }

  durationMs(name: string): number {
    return parseDurationMs(this.string(name));
  }

  strings(name: string): readonly string[] {
    return (this.#given.get(name) ?? [this.#spec(name).default]).flatMap(parseList);
  }

  /** The value as Go programs print it. */
  shown(name: string): string {
    switch (this.#spec(name).type) {
      case "bool":
        return String(this.bool(name));
      case "duration":
        return formatDuration(this.durationMs(name));
      case "strings":
        return `[${formatList(this.strings(name))}]`;
      case "string":
        return this.string(name);
      default:
        return String(parseInt64(this.string(name), 0));
    }
  }

  #spec(name: string): FlagSpec {
    const spec = this.#specs.get(name);
    if (spec === undefined) throw new Error(`no flag named ${name}`);
    return spec;
  }
}

function check(type: FlagType, value: string): void {
  switch (type) {
    case "bool":
      parseBool(value);
      return;
    case "int":
    case "int64":
      parseInt64(value, 0);
      return;
    case "uint":
      parseUint64(value, 0);
      return;
    case "duration":
      parseDurationMs(value);
      return;
    case "strings":
      parseList(value);
      return;
    case "string":
      return;
  }
}

export interface ParsedFlags {
  readonly values: FlagValues;
  readonly args: readonly string[];
  /** How many of `args` stood before `--`; undefined: there was none. */
  readonly argsBeforeDash: number | undefined;
}

/** Throws FlagError. */
export function parseFlags(specs: readonly FlagSpec[], argv: readonly string[]): ParsedFlags {
  const values = new FlagValues(specs);
  const args: string[] = [];
  for (let i = 0; i < argv.length; i++) {
    const arg = argv[i] as string;
    if (arg === "--") {
      const argsBeforeDash = args.length;
      args.push(...argv.slice(i + 1));
      return { values, args, argsBeforeDash };
    }
    if (arg.startsWith("--")) i += parseLong(specs, values, arg, argv[i + 1]);
    else if (arg.startsWith("-") && arg !== "-") i += parseShort(specs, values, arg, argv[i + 1]);
    else args.push(arg);
  }
  return { values, args, argsBeforeDash: undefined };
}

/** Both return how many of the following arguments were taken. */
function parseLong(specs: readonly FlagSpec[], values: FlagValues, arg: string, next: string | undefined): number {
  const [, name = "", value] = /^--([^=]*)(?:=([\s\S]*))?$/.exec(arg) ?? [];
  if (name === "" || name.startsWith("-")) throw new FlagError(`bad flag syntax: ${shownArgument(arg)}`);
  const spec = specs.find((candidate) => candidate.name === name);
  if (spec === undefined) throw new FlagError(`unknown flag: --${name}`);
  if (value !== undefined) values.set(name, value);
  else if (spec.type === "bool") values.set(name, "true");
  else if (next === undefined) throw new FlagError(`flag needs an argument: --${name}`);
  else {
    values.set(name, next);
    return 1;
  }
  return 0;
}

function parseShort(specs: readonly FlagSpec[], values: FlagValues, arg: string, next: string | undefined): number {
  for (let rest = arg.slice(1); rest !== ""; rest = rest.slice(1)) {
    const letter = rest.charAt(0);
    const spec = specs.find(({ short }) => short === letter);
    if (spec === undefined) {
      throw new FlagError(`unknown shorthand flag: ${quote(letter).replaceAll('"', "'")} in ${shownArgument(arg)}`);
    }
    if (spec.type === "bool" && rest.charAt(1) !== "=") {
      values.set(spec.name, "true");
      continue;
    }
    if (rest.length > 1) {
      values.set(spec.name, rest.slice(rest.charAt(1) === "=" ? 2 : 1));
      return 0;
    }
    if (next === undefined)
      throw new FlagError(`flag needs an argument: ${quote(letter).replaceAll('"', "'")} in ${arg}`);
    values.set(spec.name, next);
    return 1;
  }
  return 0;
}
