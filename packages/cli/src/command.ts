/** What a command of a tool is, and what it is handed. Source: the model of github.com/spf13/cobra, as etcd uses it. */

import type { FlagSpec, FlagValues } from "./flags.js";

/** The process as commands see it. */
export interface Io {
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Text or raw bytes on standard output. */
  out(text: string | Uint8Array): void;
  error(text: string): void;
  /** Where progress may be shown: standard error, when it is a terminal. */
  readonly terminal: Terminal | undefined;
  /** The width of standard output, when it is a terminal. */
  readonly outputColumns?: number | undefined;
  /** All of standard input. With `bytesMax`, it may stop reading as soon as it has more than that. */
  readInput(bytesMax?: number): Promise<Uint8Array>;
  /** For `-`, a descriptor, a pipe or a device; undefined for the path of a file. Rejects for a terminal. */
  openOutput(path: string): Promise<OutputStream | undefined>;
  /** Standard input line by line, without the line feeds. */
  lines(): AsyncIterableIterator<string>;
  /** A password, without showing it where there is a terminal. The prompt goes to standard output unless told. */
  readPassword(prompt: string, promptOn?: "out" | "error"): Promise<string>;
  /** Aborted by SIGINT and SIGTERM from the first call on; before it, signals end the program. */
  interruption(): AbortSignal;
  /**
   * Runs a program with this one's input and output; undefined: it has succeeded. `stop` ends it and its descendants. It also
   * inherits `descriptors`.
   */
  execute(
    command: readonly string[],
    environment: Readonly<Record<string, string>>,
    stop?: AbortSignal,
    descriptors?: readonly number[],
  ): Promise<ProgramFailure | undefined>;
}

/** Takes binary data in order. */
export interface OutputStream {
  /** As messages call it. */
  readonly name: string;
  /** Resolves when the system has taken the bytes, so that a slow reader slows the writer down. */
  write(bytes: Uint8Array): Promise<void>;
  /** Call it after the last write has succeeded. */
  end(): void;
}

/** How a program has failed, in the words of Go's package os/exec. */
export interface ProgramFailure {
  /** 255 when a signal has ended it, 1 when it was not found. */
  readonly exitCode: number;
  /** `exit status 7`, `signal: killed`, `exec: "x": executable file not found in $PATH`. */
  readonly text: string;
}

export interface Terminal {
  /** Characters in a line. */
  readonly columns: number;
  write(text: string): void;
}

/** One command line, read. */
export interface Invocation {
  readonly io: Io;
  readonly args: readonly string[];
  /** How many of `args` stood before `--`; undefined: there was none. */
  readonly argsBeforeDash: number | undefined;
  /** The command's own flags and those it inherits. */
  readonly flags: FlagValues;
}

export interface Command<Context> {
  readonly name: string;
  /** A beginning of the name does not select it, because that may be an argument of the command above. */
  readonly needsWholeName?: true;
  /**
   * Control characters in the text that it and the commands below it print are escaped. Not for etcd's commands, whose
   * output must stay as etcd's.
   */
  readonly escapesOutput?: true;
  /** Further words of the usage line. */
  readonly usage?: string;
  /** The usage line does not say that there are flags. */
  readonly flagsUnsaid?: true;
  readonly short: string;
  /** What `--help` says instead of `short`. */
  readonly long?: string;
  readonly examples?: string;
  /** Head of the list in which the command above shows it. */
  readonly group?: string;
  readonly flags?: readonly FlagSpec[];
  /** Also of the commands below. */
  readonly inheritedFlags?: readonly FlagSpec[];
  readonly commands?: readonly Command<Context>[];
  /** Heads of the lists of `commands`, in the order of the help. */
  readonly groups?: readonly string[];
  /** What shells may offer as the first argument. */
  readonly firstArguments?: readonly string[];
  /** What is wrong with the arguments, when the usage should be shown with it. */
  readonly refuse?: (args: readonly string[]) => string | undefined;
  /** Undefined: the help is shown. */
  readonly run?: (context: Context) => Promise<void>;
}

/** A command with those above it, the program itself first. */
export type CommandPath<Context> = readonly [Command<Context>, ...Command<Context>[]];

export function lastOf<Context>(path: CommandPath<Context>): Command<Context> {
  return path[path.length - 1] ?? path[0];
}

export function pathText<Context>(path: CommandPath<Context>): string {
  return path.map(({ name }) => name).join(" ");
}

export function flag(name: string, help: string, rest: Partial<FlagSpec> = {}): FlagSpec {
  return { name, help, type: "bool", default: "false", ...rest };
}

export function stringFlag(name: string, help: string, value = "", rest: Partial<FlagSpec> = {}): FlagSpec {
  return { name, help, type: "string", default: value, ...rest };
}

export function intFlag(name: string, help: string, value = "0"): FlagSpec {
  return { name, help, type: "int64", default: value };
}
