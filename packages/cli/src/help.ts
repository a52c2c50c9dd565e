/** Help and usage, laid out as cobra's. Source: the output of etcd's tools. */

import { type Command, type CommandPath, lastOf, pathText } from "./command.js";
import { type FlagSpec, typeNames } from "./flags.js";
import { flagsFor, inheritedFlags } from "./resolve.js";

/** Names of commands are padded to this width, if none is longer. */
const nameWidthMin = 11;

export function helpText<Context>(path: CommandPath<Context>): string {
  const { long, short } = lastOf(path);
  const about = (long ?? short).trimEnd();
  return `${about === "" ? "" : `${about}\n\n`}${usageText(path)}`;
}

/** Also follows a complaint about the command line. */
export function usageText<Context>(path: CommandPath<Context>): string {
  const command = lastOf(path);
  const { commands = [], examples, run } = command;
  const name = pathText(path);
  const sections = [
    [
      "Usage:",
      ...(run === undefined ? [] : [`  ${usageLine(path)}`]),
      ...(commands.length === 0 ? [] : [`  ${name} [command]`]),
    ].join("\n"),
    examples === undefined ? "" : `Examples:\n${examples}`,
    ...commandLists(command),
    flagSection("Flags:", ownFlags(path)),
    flagSection("Global Flags:", inheritedFlags(path.slice(0, -1))),
    commands.length === 0 ? "" : `Use "${name} [command] --help" for more information about a command.`,
  ];
  return `${sections.filter((section) => section !== "").join("\n\n")}\n`;
}

function usageLine<Context>(path: CommandPath<Context>): string {
  const { usage, flagsUnsaid } = lastOf(path);
  return [pathText(path), ...(usage === undefined ? [] : [usage]), ...(flagsUnsaid === true ? [] : ["[flags]"])].join(
    " ",
  );
}

function commandLists<Context>({ commands = [], groups }: Command<Context>): string[] {
  const width = Math.max(nameWidthMin, ...commands.map(({ name }) => name.length));
  const linesOf = (members: readonly Command<Context>[]): string =>
    members
      .toSorted(byName)
      .map(({ name, short }) => `\n  ${name.padEnd(width)} ${short}`)
      .join("");
  if (commands.length === 0) return [];
  if (groups === undefined) return [`Available Commands:${linesOf(commands)}`];
  return groups.map((group) => `${group}${linesOf(commands.filter((command) => command.group === group))}`);
}

/** The flags that the command itself brings, `--help` among them. */
export function ownFlags<Context>(path: CommandPath<Context>): readonly FlagSpec[] {
  const { name, flags = [], inheritedFlags = [] } = lastOf(path);
  const own = [...flags, ...inheritedFlags];
  return own.some((spec) => spec.name === "help") ? own : [...own, helpFlag(name)];
}

/** All flags that may be given once the command is known. */
export function flagsWithHelp<Context>(path: CommandPath<Context>): readonly FlagSpec[] {
  const known = flagsFor(path);
  return known.some((spec) => spec.name === "help") ? known : [...known, helpFlag(lastOf(path).name)];
}

/** A tool's root that declares this one itself knows it before it knows the command. */
export function helpFlag(command: string): FlagSpec {
  return { name: "help", short: "h", type: "bool", default: "false", help: `help for ${command}` };
}

function flagSection(head: string, specs: readonly FlagSpec[]): string {
  const lines = flagLines(specs.filter(({ hidden }) => hidden !== true));
  return lines === "" ? "" : `${head}\n${lines.trimEnd()}`;
}

/** One line for each flag, by name. Source: pflag FlagUsages. */
export function flagLines(specs: readonly FlagSpec[]): string {
  const lines = specs.toSorted(byName).map((spec) => {
    const short = spec.short === undefined ? "    " : `-${spec.short}, `;
    const type = typeNames[spec.type];
    return { left: `  ${short}--${spec.name}${type === "" ? "" : ` ${type}`}`, right: spec.help + defaultOf(spec) };
  });
  const width = Math.max(...lines.map(({ left }) => left.length));
  return lines.map(({ left, right }) => `${left.padEnd(width)}   ${right}\n`).join("");
}

export function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : a.name > b.name ? 1 : 0;
}

function defaultOf({ type, default: value }: FlagSpec): string {
  switch (type) {
    case "bool":
      return value === "true" ? " (default true)" : "";
    case "string":
      return value === "" ? "" : ` (default "${value}")`;
    case "strings":
      return value === "" ? "" : ` (default [${value}])`;
    case "int":
    case "uint":
    case "int64":
      return value === "0" ? "" : ` (default ${value})`;
    case "duration":
      return value === "0s" ? "" : ` (default ${value})`;
  }
}
