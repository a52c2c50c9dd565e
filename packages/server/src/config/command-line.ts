/** Reads a command line as Go's flag package does. Source: Go flag.FlagSet.Parse. */

import { shownArgument, withoutSecrets } from "@etcd-ts/cli";
import { FlagValues, kindOf } from "./flag-values.js";

export type CommandLine =
  | { readonly kind: "values"; readonly values: FlagValues }
  | { readonly kind: "help" }
  /** Cannot be read: the usage is printed, exit code 2. */
  | { readonly kind: "usage"; readonly error: string }
  /** Read, but refused: exit code 1. */
  | { readonly kind: "refused"; readonly error: string };

/**
 * `argv` begins after the program's name. One or two dashes; `-x=value` or `-x value`; booleans take a value only with
 * `=`; the last one wins; the first argument that is no flag ends the flags, and etcd takes no arguments.
 */
export function parseCommandLine(argv: readonly string[]): CommandLine {
  const values = new FlagValues();
  let next = 0;
  while (next < argv.length) {
    const argument = argv[next] ?? "";
    if (argument.length < 2 || !argument.startsWith("-")) break;
    next++;
    if (argument === "--") break;
    const [, name = "", assigned] = /^--?([^=]*)(?:=(.*))?$/s.exec(argument) ?? [];
    if (name === "" || name.startsWith("-"))
      return { kind: "usage", error: `bad flag syntax: ${shownArgument(argument)}` };
    const kind = kindOf(name);
    if (kind === undefined) {
      if (name === "help" || name === "h") return { kind: "help" };
      return { kind: "usage", error: `flag provided but not defined: -${name}` };
    }
    const isSwitch = kind === "bool" || kind === "ignored";
    const text = assigned ?? (isSwitch ? "true" : argv[next++]);
    if (text === undefined) return { kind: "usage", error: `flag needs an argument: -${name}` };
    const error = values.setText(name, text);
    if (error !== undefined) {
      const what = kind === "bool" ? "boolean value" : "value";
      const where = kind === "bool" ? `-${name}` : `flag -${name}`;
      const message = `invalid ${what} ${JSON.stringify(shownArgument(text))} for ${where}: ${error}`;
      return { kind: "usage", error: withoutSecrets(message) };
    }
  }
  const rest = argv[next];
  if (rest === undefined) return { kind: "values", values };
  return { kind: "refused", error: `${JSON.stringify(shownArgument(rest, argv.slice(0, next)))} is not a valid flag` };
}
