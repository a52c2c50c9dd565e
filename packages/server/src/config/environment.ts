/** Reads `ETCD_*` variables into flags that the command line did not set. Source: etcd pkg/flags/flag.go. */

import { hidden } from "@etcd-ts/cli";
import { parseBool } from "@etcd-ts/cli/go-values";
import type { LogFields, LogLevel } from "../env.js";
import type { FlagValues } from "./flag-values.js";
import { environmentName, type FlagName, flagNames } from "./flags.js";
import { isDiscoveryUrl, legacySettings } from "./legacy-flags.js";
import { shownValue } from "./shown-values.js";

/** Something to be logged as soon as there is a log. */
export interface Note {
  readonly level: LogLevel;
  readonly message: string;
  readonly fields?: LogFields;
}

export type Environment = Readonly<Record<string, string | undefined>>;

const discoveryVariable = "ETCD_DISCOVERY";

/** Variables of etcd's that are no flags. */
const otherVariables = ["ETCD_CLIENT_DEBUG", discoveryVariable, "ETCD_UNSUPPORTED_ARCH", "ETCD_VERIFY"];

const backups = ["backup-dir", "backup-url"] as const;

/**
 * Our own flags that only tune a feature, with the flags that turn it on. etcd does not know their variables, so a script
 * around the member may have been using such a name for itself.
 */
const featureFlags: Readonly<Partial<Record<FlagName, readonly FlagName[]>>> = {
  "abandon-history": backups,
  "backup-copy-command": backups,
  "backup-copy-timeout": ["backup-dir"],
  "backup-interval": ["backup-dir"],
  "backup-recipient": backups,
  "backup-retention": backups,
  "cluster-size": ["join"],
  "cluster-size-file": ["join"],
  "join-dead-time": ["join"],
  "join-stable-time": ["join"],
  "join-token-file": ["join"],
  "restore-history": ["restore-from"],
  "restore-identity-file": ["restore-from"],
  "restore-revision": ["restore-from"],
  "restore-time": ["restore-from"],
};

/**
 * An empty variable counts as unset; a flag and its variable together are refused. Returns the error, if any; what
 * there is to say goes into `notes`.
 */
export function applyEnvironment(values: FlagValues, environment: Environment, notes: Note[]): string | undefined {
  const known = new Set(otherVariables);
  for (const flag of [...flagNames, ...legacySettings.keys()]) {
    const variable = environmentName(flag as FlagName);
    known.add(variable);
    const text = environment[variable] ?? "";
    if (text === "") continue;
    if (flag === "version") {
      // Packagers set this variable to the version. It is never a request to print the version.
      const fields = { key: variable, value: text };
      notes.push({ level: "warn", message: "cannot set special environment variable", fields });
      continue;
    }
    const reason = whyIgnored(flag as FlagName, text, values, environment);
    if (reason !== undefined) {
      notes.push({
        level: "warn",
        message: "ignored environment variable",
        fields: { "variable-name": variable, reason },
      });
      continue;
    }
    if (values.textOf(flag) !== undefined) {
      return `conflicting environment variable ${variable} is shadowed by corresponding command-line flag (either unset environment variable or disable flag)`;
    }
    const error = values.setText(flag, text);
    if (error !== undefined && legacySettings.has(flag)) {
      // A name such as ETCD_DEBUG may belong to a script around the member.
      known.delete(variable);
      continue;
    }
    if (error !== undefined) return `invalid value ${JSON.stringify(text)} for ${variable}: ${error}`;
    const fields = { "variable-name": variable, "variable-value": shownValue(flag, text) };
    notes.push({ level: "info", message: "recognized and used environment variable", fields });
  }
  const discovery = environment[discoveryVariable];
  if (isDiscoveryUrl(discovery)) values.setText("discovery", discovery);
  for (const variable of Object.keys(environment)) {
    if (!variable.startsWith("ETCD_") || known.has(variable)) continue;
    // Unlike etcd, this hides the value, because a misspelt variable may hold a password.
    const fields = { "environment-variable": `${variable}=${hidden}` };
    notes.push({ level: "warn", message: "unrecognized environment variable", fields });
  }
  return undefined;
}

function whyIgnored(flag: FlagName, text: string, values: FlagValues, environment: Environment): string | undefined {
  if (flag === "memory" && parseBool(text) === undefined) {
    return "--memory takes true or false; to limit memory, set --memory-limit-bytes";
  }
  const features = featureFlags[flag];
  const isOn = (feature: FlagName): boolean => Boolean(values.textOf(feature) || environment[environmentName(feature)]);
  if (features === undefined || features.some(isOn)) return undefined;
  return `it has no effect without ${features.map((feature) => `--${feature}`).join(" or ")}`;
}
