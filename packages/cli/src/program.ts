/** Runs a tool: finds the command, reads its flags, runs it, and says how it ended. */

import { inForeground } from "@etcd-ts/grpc";
import { type Command, type CommandPath, type Invocation, type Io, lastOf, pathText } from "./command.js";
import { complete, completeCommand, completeWithoutDescriptions } from "./completion.js";
import { ExitCode, ExitError, textOf } from "./exit.js";
import { FlagError, type FlagValues, type ParsedFlags, parseFlags } from "./flags.js";
import { flagsWithHelp, helpText, usageText } from "./help.js";
import { escapeControls } from "./printable.js";
import { firstWord, flagsFor, resolveCommand, suggestionsFor } from "./resolve.js";
import { shownArgument } from "./secrets.js";

export interface Program<Context> {
  readonly root: Command<Context>;
  /** The root's commands by name, in place of its `commands`. A command line that names one in full loads no other. */
  readonly commandLoaders?: Readonly<Record<string, () => Command<Context> | Promise<Command<Context>>>>;
  /** Follows every help. */
  readonly hint?: string;
  /** Help leaves out what a command is for. */
  readonly helpIsUsage?: true;
  /** Runs the command with what the tool hands to its commands. */
  execute(run: (context: Context) => Promise<void>, invocation: Invocation): Promise<void>;
}

/** `help` belongs to every tool; `runProgram` knows it by its name and does what it does. */
export const helpCommand = {
  name: "help",
  usage: "[command]",
  short: "Help about any command",
  run: async (): Promise<void> => {},
} as const;

/** Runs one command line, without the program's name; returns the exit code. */
export async function runProgram<Context>(program: Program<Context>, argv: readonly string[], io: Io): Promise<number> {
  try {
    // Node would exit with 0 while a command waits only for background work, such as the lookup of a name.
    await inForeground(withCommandsFor(program, argv).then((loaded) => dispatch(loaded, argv, io)));
    return ExitCode.success;
  } catch (error) {
    const [code, message] = error instanceof ExitError ? [error.code, error.message] : [ExitCode.error, textOf(error)];
    if (message !== "") io.error(`Error: ${message}\n`);
    return code;
  }
}

async function withCommandsFor<Context>(program: Program<Context>, argv: readonly string[]): Promise<Program<Context>> {
  const { root, commandLoaders } = program;
  if (commandLoaders === undefined) return program;
  const word = argv[firstWord(argv, flagsFor([root]))];
  const all = Object.entries(commandLoaders);
  const named = all.filter(([name]) => name === word && name !== helpCommand.name);
  const commands = await Promise.all((named.length > 0 ? named : all).map(([, load]) => load()));
  return { ...program, root: { ...root, commands } };
}

async function dispatch<Context>(program: Program<Context>, argv: readonly string[], io: Io): Promise<void> {
  const { root } = program;
  const [first, ...line] = argv;
  if (first === completeCommand || first === completeWithoutDescriptions) {
    return complete(root, line, { io, descriptions: first === completeCommand });
  }
  const { path, rest } = resolveCommand(root, argv);
  const command = lastOf(path);
  if (path.length === 1) refuseUnknown(path, rest, io);
  const parsed = readFlags(path, rest, io);
  if (parsed.values.bool("help")) return io.out(helpOf(program, path));
  if (command.name === helpCommand.name) return help(program, parsed.args, io);
  if (command.run === undefined) return io.out(helpOf(program, path));
  const refusal = command.refuse?.(parsed.args) ?? missingFlags(path, parsed.values);
  if (refusal !== undefined) throw usageError(path, refusal, io);
  await program.execute(command.run, {
    io: path.some(({ escapesOutput }) => escapesOutput) ? withEscapedOutput(io) : io,
    args: parsed.args,
    argsBeforeDash: parsed.argsBeforeDash,
    flags: parsed.values,
  });
}

function withEscapedOutput(io: Io): Io {
  return { ...io, out: (text) => io.out(typeof text === "string" ? escapeControls(text) : text) };
}

function refuseUnknown<Context>(path: CommandPath<Context>, rest: readonly string[], io: Io): void {
  const at = firstWord(rest, flagsFor(path));
  const word = rest[at];
  if (word === undefined) return;
  const suggestions = suggestionsFor(path[0], word);
  const meant =
    suggestions.length === 0 ? "" : `\n\nDid you mean this?\n${suggestions.map((name) => `\t${name}\n`).join("")}`;
  const name = pathText(path);
  const shown = JSON.stringify(suggestions.length > 0 ? word : shownArgument(word, rest.slice(0, at)));
  io.error(`Error: unknown command ${shown} for "${name}"${meant}\nRun '${name} --help' for usage.\n`);
  throw new ExitError(ExitCode.error, "");
}

function readFlags<Context>(path: CommandPath<Context>, rest: readonly string[], io: Io): ParsedFlags {
  try {
    return parseFlags(flagsWithHelp(path), rest);
  } catch (error) {
    if (error instanceof FlagError) throw usageError(path, error.message, io);
    throw error;
  }
}

function missingFlags<Context>(path: CommandPath<Context>, values: FlagValues): string | undefined {
  const missing = flagsFor(path).filter(({ name, required }) => required === true && !values.has(name));
  if (missing.length === 0) return undefined;
  return `required flag(s) ${missing.map(({ name }) => `"${name}"`).join(", ")} not set`;
}

/** The complaint with the command's usage behind it. */
function usageError<Context>(path: CommandPath<Context>, message: string, io: Io): ExitError {
  io.error(`Error: ${message}\n${usageText(path)}\n`);
  return new ExitError(ExitCode.error, "");
}

function helpOf<Context>({ helpIsUsage, hint = "" }: Program<Context>, path: CommandPath<Context>): string {
  return (helpIsUsage === true ? usageText(path) : helpText(path)) + hint;
}

function help<Context>(program: Program<Context>, topic: readonly string[], io: Io): void {
  const { path, rest } = resolveCommand(program.root, topic);
  if (path.length > 1 || rest.length === 0) return io.out(helpOf(program, path));
  io.error(`Unknown help topic [${topic.map((word) => `\`${word}\``).join(" ")}]\n${usageText(path)}`);
}
