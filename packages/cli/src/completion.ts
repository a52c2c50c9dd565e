/**
 * The hidden command `__complete`, which shells ask for what may come next: one word to a line, with a tab and its
 * description, then `:` and a number that says what the shell may do besides.
 *
 * Source: github.com/spf13/cobra completions.go, by its output: scripts that were made for Go's tools go on working.
 */

import { type Command, type CommandPath, type Io, lastOf } from "./command.js";
import { ExitCode, ExitError, textOf } from "./exit.js";
import { FlagError, type FlagSpec, type FlagValues, parseFlags } from "./flags.js";
import { byName, flagsWithHelp, ownFlags } from "./help.js";
import { firstWord, flagsFor, inheritedFlags, resolveCommand } from "./resolve.js";

export const completeCommand = "__complete";
export const completeWithoutDescriptions = "__completeNoDesc";

/** What a shell may do with the answer. */
const Directive = { default: 0, noFiles: 4 } as const;
type Directive = (typeof Directive)[keyof typeof Directive];

const directiveNames: Readonly<Record<Directive, string>> = {
  0: "ShellCompDirectiveDefault",
  4: "ShellCompDirectiveNoFileComp",
};

interface Completions {
  /** With descriptions behind a tab. */
  readonly words: readonly string[];
  readonly directive: Directive;
  readonly error?: string;
}

/** `line` is what stands behind the program's name; the last word is being typed and may be empty. */
export function complete<Context>(
  root: Command<Context>,
  line: readonly string[],
  { io, descriptions }: { readonly io: Io; readonly descriptions: boolean },
): void {
  const typed = line.at(-1);
  if (typed === undefined) throw new ExitError(ExitCode.error, "requires at least 1 arg(s), only received 0");
  const { words, directive, error } = completionsOf(root, line.slice(0, -1), typed);
  if (error !== undefined) io.error(`[Debug] [Error] ${error}\n`);
  for (const word of words) io.out(`${(descriptions ? word : word.replace(/\t.*$/s, "")).trim()}\n`);
  io.out(`:${directive}\n`);
  io.error(`Completion ended with directive: ${directiveNames[directive]}\n`);
}

function completionsOf<Context>(root: Command<Context>, before: readonly string[], typed: string): Completions {
  const { path, rest } = resolveCommand(root, before);
  if (path.length === 1 && firstWord(rest, flagsFor(path)) < rest.length) {
    const error = `unable to find a command for arguments: [${before.join(" ")}]`;
    return { words: [], directive: Directive.default, error };
  }
  const flags = flagsWithHelp(path);
  const value = valueBeingTyped(flags, rest, typed);
  try {
    const { values, args, argsBeforeDash } = parseFlags(flags, value?.before ?? rest);
    if (values.has("help")) return { words: [], directive: Directive.noFiles };
    if (argsBeforeDash === undefined && value !== undefined) {
      return { words: beginning(value.flag.values ?? [], ""), directive: Directive.default };
    }
    const offered = offeredFlags(path, values);
    const required = offered.filter((spec) => spec.required === true);
    if (argsBeforeDash === undefined && typed.startsWith("-") && !typed.includes("=")) {
      return { words: flagWords(required.length > 0 ? required : offered, typed), directive: Directive.noFiles };
    }
    const { words, directive } = argumentWords(path, args, typed);
    return { words: [...words, ...flagWords(required, typed)], directive };
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    const message = `Error while parsing flags from args [${rest.join(" ")}]: ${textOf(error)}`;
    return { words: [], directive: Directive.default, error: message };
  }
}

interface ValueBeingTyped {
  readonly flag: FlagSpec;
  /** The arguments without that flag. */
  readonly before: readonly string[];
}

/** The flag whose value is being typed: `--name=…`, or `--name` right before. */
function valueBeingTyped(
  flags: readonly FlagSpec[],
  before: readonly string[],
  typed: string,
): ValueBeingTyped | undefined {
  const written = /^(-[^=]*)=/.exec(typed)?.[1];
  if (written === undefined && typed.startsWith("-")) return undefined;
  const word = written ?? before.at(-1) ?? "";
  const flag = flags.find(({ name, short }) => word === `--${name}` || (/^-[^-]/.test(word) && word.at(-1) === short));
  if (flag === undefined || (flag.type === "bool" && written === undefined)) return undefined;
  return { flag, before: written === undefined ? before.slice(0, -1) : before };
}

/** Those that may still be given. */
function offeredFlags<Context>(path: CommandPath<Context>, given: FlagValues): readonly FlagSpec[] {
  const known = [...inheritedFlags(path.slice(0, -1)).toSorted(byName), ...ownFlags(path).toSorted(byName)];
  return known.filter(({ hidden, name, type }) => hidden !== true && (type === "strings" || !given.has(name)));
}

function flagWords(flags: readonly FlagSpec[], typed: string): readonly string[] {
  return flags.flatMap(({ name, short, help }) =>
    beginning([`--${name}\t${help}`, ...(short === undefined ? [] : [`-${short}\t${help}`])], typed),
  );
}

function argumentWords<Context>(path: CommandPath<Context>, args: readonly string[], typed: string): Completions {
  const command = lastOf(path);
  if (command.name === "help") {
    const about = resolveCommand(path[0], args);
    return { words: commandWords(lastOf(about.path), typed), directive: Directive.noFiles };
  }
  if (args.length > 0) return { words: [], directive: Directive.default };
  if (command.firstArguments !== undefined) {
    return { words: beginning(command.firstArguments, typed), directive: Directive.noFiles };
  }
  const words = commandWords(command, typed);
  return { words, directive: (command.commands ?? []).length > 0 ? Directive.noFiles : Directive.default };
}

function commandWords<Context>({ commands = [] }: Command<Context>, typed: string): readonly string[] {
  return beginning(
    commands.toSorted(byName).map(({ name, short }) => `${name}\t${short}`),
    typed,
  );
}

function beginning(words: readonly string[], typed: string): readonly string[] {
  return words.filter((word) => word.startsWith(typed));
}
