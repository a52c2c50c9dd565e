/** Settings as they may be shown to others: without passwords, tokens and what programs around the member were told. */

import { formatDuration } from "@etcd-ts/cli/go-values";
import type { FlagValue, FlagValues } from "./flag-values.js";
import { type FlagName, flagNames, flags, flagTable } from "./flags.js";

const hidden = "xxxxx";
/**
 * Not `initial-cluster-token` and `auth-token`: a name that is no secret, and a kind of tokens. Commands are often given
 * the keys of where they write to.
 */
const secretName = /password|secret|copy.command|(?<!cluster.|auth.)token$/i;

/** The value of a flag or of a variable, in a log for instance. */
export function shownValue(name: string, text: string): string {
  return secretName.test(name) ? hidden : withoutUserInfo(text);
}

/** The values of all flags that have an effect, by name: lists with commas, durations as Go writes them. */
export function shownSettings(values: FlagValues): Readonly<Record<string, string | number | boolean>> {
  const names = flagNames.filter((name) => flagTable[name].support !== "inert" && flagTable[name].group !== "General");
  const settings = names.map((name) => [name, shownSetting(name, values.get(name))] as const);
  // Tools look for this key in etcd's log. As there, the default is enforced.
  return { ...Object.fromEntries(settings), "v2-deprecation": flagTable["v2-deprecation"].default };
}

/** Milliseconds by etcd's names, in which the unit is missing. */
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
  let flag = "";
  const shown = rest.map((argument) => {
    const [, dashes = "", name = "", equals = "", value = ""] = /^(--?)([^=]+)(=?)(.*)$/s.exec(argument) ?? [];
    const before = flag;
    flag = dashes !== "" && equals === "" ? name : "";
    if (dashes === "") return shownArgument(before, argument);
    return equals === "" ? argument : `${dashes}${name}=${shownArgument(name, value)}`;
  });
  return [program, script, ...shown];
}

function shownArgument(flag: string, text: string): string {
  return Object.hasOwn(flags, flag) ? shownValue(flag, text) : hidden;
}

/** URLs may carry a name and a password: `http://user:password@host`. */
function withoutUserInfo(text: string): string {
  return text.replace(/:\/\/[^\s/]*@/g, `://${hidden}@`);
}
