import { badArguments, type FlagValues, flag, quote, stringFlag } from "@etcd-ts/cli";
import type { Command, Context } from "../context.js";
import type { ImportOptions } from "../import-export/import-options.js";
import { importFormats } from "../transfer/import-formats.js";
import { groups } from "./groups.js";

const policies = ["skip", "grant", "detach"] as const;

export const importCommand: Command = {
  name: "import",
  usage: "<file> [options]",
  short: "Writes the keys of an export, or of a JSON, YAML or .env file",
  long: `Writes the keys of an export, or of a JSON, YAML or .env file. The file "-" is standard input.

Without --apply it only shows the difference. A key is written only if nobody has changed it since the comparison. A large
import takes several transactions. If it stops halfway, it says what was done, and running it again does the rest.

An export has whole key names, and so has the output of "etcdctl get --write-out=json" or "consul kv export". The names of
other files go under --prefix.`,
  examples: `  # Show what would change
  etcdctl import app.json

  # Make /app/ match the file
  etcdctl import app.yaml --prefix=/app/ --delete --apply`,
  group: groups.keyValue,
  escapesOutput: true,
  flags: [
    flag("apply", "write the keys; without it nothing is changed"),
    flag("delete", "also delete the keys under --prefix that the file does not have, except those with a lease"),
    flag("exit-code", "exit with 8 if there are keys to write or delete, also after --apply has done so"),
    stringFlag(
      "format",
      "keys (an export), json, yaml or env; by default it is detected from the file's name and content",
      "",
      {
        values: importFormats,
      },
    ),
    flag("hide-values", "show only the names of the keys that differ, even on a terminal"),
    stringFlag(
      "missing-leases",
      "for a key whose lease does not exist: skip it, grant a lease with the same TTL, or detach it, so that it never expires",
      "skip",
      { values: policies },
    ),
    stringFlag("prefix", "where the names of a JSON, YAML or .env file go; an export must have no key outside it"),
    stringFlag("separator", "what follows the prefix and joins nested names", "/"),
    flag("show-values", "show the values that differ, even if the output is not a terminal"),
  ],
  run: async (context) => {
    const options = readOptions(context);
    const { runImport } = await import("../import-export/run-import.js");
    await runImport(context, options);
  },
};

function readOptions({ args: [path, surplus], flags, io }: Context): ImportOptions {
  if (path === undefined || surplus !== undefined) {
    throw badArguments('import expects one argument <file>, or "-" for standard input');
  }
  // An unset shell variable must not turn into the deletion of every key.
  if (flags.bool("delete") && flags.string("prefix") === "")
    throw badArguments("--delete needs a --prefix that is not empty");
  if (flags.bool("hide-values") && flags.bool("show-values"))
    throw badArguments("--hide-values cannot be combined with --show-values");
  // Any other output may be the log of a pipeline, which more people read than may read the keys.
  const isTerminal = io.outputColumns !== undefined;
  return {
    path,
    format: flags.has("format") ? choice(flags, "format", importFormats) : undefined,
    prefix: flags.string("prefix"),
    separator: flags.string("separator"),
    policy: choice(flags, "missing-leases", policies),
    applies: flags.bool("apply"),
    deletes: flags.bool("delete"),
    hidesValues: flags.bool("hide-values") || !(isTerminal || flags.bool("show-values")),
    setsExitCode: flags.bool("exit-code"),
  };
}

function choice<Value extends string>(flags: FlagValues, name: string, values: readonly Value[]): Value {
  const value = values.find((each) => each === flags.string(name));
  if (value !== undefined) return value;
  throw badArguments(`--${name} must be one of ${values.join(", ")}, but is ${quote(flags.string(name))}`);
}
