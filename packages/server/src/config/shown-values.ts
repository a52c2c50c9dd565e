/** Settings as they may be shown to others: without passwords, tokens and what programs around the member were told. */

import { hidden, isSecretFlag, secretsIn, withoutSecrets } from "@etcd-ts/cli";
import { formatDuration } from "@etcd-ts/cli/go-values";
import { type FlagValue, type FlagValues, kindOf } from "./flag-values.js";
import { type FlagName, flagNames, flags, flagTable } from "./flags.js";

/** The value of a flag or of a variable, in a log for instance. */
export function shownValue(name: string, text: string): string {
  // The recipients are public keys, but the digests in encrypted backups are keyed with them.
  if (isSecretFlag(name) || name === "backup-recipient") return hidden;
  // etcdctl takes `name:password` there, and so people write it here.
  return name === "discovery-user" ? text.replace(/:.*/s, `:${hidden}`) : withoutSecrets(text);
}

/** The values of all flags that have an effect, by name: lists with commas, durations as Go writes them. */
export function shownSettings(values: FlagValues): Readonly<Record<string, string | number | boolean>> {
  const names = flagNames.filter((name) => flagTable[name].support !== "inert" && flagTable[name].group !== "General");
  const settings = names.map((name) => [name, shownSetting(name, values.get(name))] as const);
  // Tools look for this key in etcd's log. As there, the default is enforced.
  return { ...Object.fromEntries(settings), "v2-deprecation": flagTable["v2-deprecation"].default };
}

/** Returns the credentials that are written into URLs and endpoints. */
export function secretsOf(values: FlagValues): readonly string[] {
  const texts = flagNames
    .filter((name) => values.isSet(name))
    .map((name) => values.textOf(name) ?? String(values.get(name)));
  return [...new Set(texts.flatMap(secretsIn))];
}

/** These are milliseconds by etcd's names, in which the unit is missing. */
const milliseconds: ReadonlySet<FlagName> = new Set(["heartbeat-interval", "election-timeout"]);

function shownSetting(name: FlagName, value: FlagValue<FlagName>): string | number | boolean {
  if (typeof value === "boolean") return value;
  if (typeof value === "number") {
    return flagTable[name].kind === "duration" || milliseconds.has(name) ? formatDuration(value) : value;
  }
  if (typeof value === "string") return value === "" ? "" : shownValue(name, value);
  if (!Array.isArray(value))
    return Object.entries(value)
      .map(([gate, on]) => `${gate}=${on}`)
      .join(",");
  return shownValue(name, value.map((item) => (typeof item === "string" ? item : item.text)).join(","));
}

/**
 * A command line: the program with its script, then flags. Only values of our own flags are shown, since a program that
 * embeds a member has secrets by names of its own.
 */
export function shownCommandLine([program = "", script = "", ...rest]: readonly string[]): readonly string[] {
  /** The flag that the next argument is the value of, or may be if the flag is not ours. */
  let open: string | undefined;
  const shown = rest.map((argument) => {
    const before = open;
    open = undefined;
    if (before !== undefined && kindOf(before) !== undefined) return shownFlagValue(before, argument);
    const [, dashes = "", name = "", value] = /^(--?)([^=]+)(?:=(.*))?$/s.exec(argument) ?? [];
    const kind = kindOf(name);
    if (dashes !== "" && value === undefined && kind !== "bool" && kind !== "ignored") open = name;
    // Another program may take `-pVALUE`, or a value that begins with a dash.
    if (kind === undefined && (dashes !== "--" || before !== undefined)) return hidden;
    return value === undefined ? argument : `${dashes}${name}=${shownFlagValue(name, value)}`;
  });
  return [program, script, ...shown];
}

function shownFlagValue(flag: string, text: string): string {
  return Object.hasOwn(flags, flag) ? shownValue(flag, text) : hidden;
}
