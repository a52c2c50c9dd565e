/** Finds the command that a command line names. Source: github.com/spf13/cobra command.go Find, by what it does. */

import { type Command, type CommandPath, lastOf } from "./command.js";
import type { FlagSpec } from "./flags.js";

export interface Resolved<Context> {
  readonly path: CommandPath<Context>;
  /** The arguments without the command's words. */
  readonly rest: readonly string[];
}

/** The command's words may stand among flags. An unambiguous beginning of a name will do. */
export function resolveCommand<Context>(root: Command<Context>, argv: readonly string[]): Resolved<Context> {
  let path: CommandPath<Context> = [root];
  let rest = argv;
  for (;;) {
    const at = firstWord(rest, flagsFor(path));
    const child = childNamed(lastOf(path), rest[at] ?? "");
    if (child === undefined) return { path, rest };
    path = [...path, child];
    rest = rest.toSpliced(at, 1);
  }
}

/** All flags that the command knows, its own first. */
export function flagsFor<Context>(path: CommandPath<Context>): readonly FlagSpec[] {
  return [...(lastOf(path).flags ?? []), ...inheritedFlags(path)];
}

/** The flags that these commands hand down, the last one's first. */
export function inheritedFlags<Context>(path: readonly Command<Context>[]): readonly FlagSpec[] {
  return path.toReversed().flatMap((command) => command.inheritedFlags ?? []);
}

function childNamed<Context>({ commands = [] }: Command<Context>, word: string): Command<Context> | undefined {
  if (word === "") return undefined;
  const exact = commands.find(({ name }) => name === word);
  if (exact !== undefined) return exact;
  const [first, ...others] = commands.filter(({ name, needsWholeName }) => !needsWholeName && name.startsWith(word));
  return others.length === 0 ? first : undefined;
}

/** Where the first argument is that is neither a flag nor a flag's value; the length of `argv` when there is none. */
export function firstWord(argv: readonly string[], flags: readonly FlagSpec[]): number {
  for (let i = 0; i < argv.length; i++) {
    const arg = argv[i] ?? "";
    if (arg === "--") break;
    if (!arg.startsWith("-")) {
      if (arg !== "") return i;
    } else if (takesNext(arg, flags)) i++;
  }
  return argv.length;
}

/** A flag that nobody knows yet is taken for one with a value. */
function takesNext(arg: string, flags: readonly FlagSpec[]): boolean {
  if (arg.includes("=") || (!arg.startsWith("--") && arg.length !== 2)) return false;
  const spec = flags.find(({ name, short }) => arg === `--${name}` || (short !== undefined && arg === `-${short}`));
  return spec?.type !== "bool";
}

/** Names that may have been meant: those it begins, and those at most two changed characters away. */
export function suggestionsFor<Context>({ commands = [] }: Command<Context>, word: string): readonly string[] {
  const typed = word.toLowerCase();
  return commands
    .map(({ name }) => name)
    .filter((name) => name.startsWith(typed) || editDistance(typed, name) <= suggestedDistanceMax);
}

const suggestedDistanceMax = 2;

/** Characters to insert, delete or replace until `from` is `to`. Source: V. I. Levenshtein, 1966. */
export function editDistance(from: string, to: string): number {
  let row = Array.from({ length: to.length + 1 }, (_, i) => i);
  for (let i = 1; i <= from.length; i++) {
    const next = [i];
    for (let j = 1; j <= to.length; j++) {
      const replaced = (row[j - 1] ?? 0) + (from[i - 1] === to[j - 1] ? 0 : 1);
      next.push(Math.min(replaced, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[to.length] ?? 0;
}
