/** Fills in what programs that were written against earlier releases do not give to `startMember`. */

import { BootstrapError } from "../config/bootstrap-error.js";
import { configFromFlags } from "../config/load-config.js";
import type { LogConfig, MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { nodeBcrypt } from "../platform/security/bcrypt.js";
import { openJwtKey } from "../platform/security/jwt.js";

/** Settings that the first release did not have. Later ones are optional in `MemberConfig` itself. */
const addedSettings = [
  "auditLog",
  "backupCopyCommand",
  "backupDir",
  "backupIntervalMs",
  "backupRetentionMs",
  "bootstrapDefragThresholdBytes",
  "enableConsole",
  "maxConnectionsPerAddress",
  "metricsLargestPrefixes",
  "socketReusePort",
  "tracing",
  "unsafeRejoin",
] as const;

type AddedSetting = (typeof addedSettings)[number];

type WithOptional<Whole, Name extends keyof Whole> = Omit<Whole, Name> & Partial<Pick<Whole, Name>>;

/** The settings of a member. One that is left out has the default of its flag. @hidden */
export type GivenConfig = WithOptional<Omit<MemberConfig, "log">, AddedSetting> & {
  readonly log: WithOptional<LogConfig, "outputs" | "rotation">;
};

/** The world of a member. Without a network, that is made from the member's certificates. */
export type GivenEnv = WithOptional<Env, "network" | "bcrypt" | "openJwtKey">;

export function completeConfig(given: GivenConfig): MemberConfig {
  if (isComplete(given)) return given;
  const loaded = configFromFlags({});
  if (loaded.kind !== "run") throw new BootstrapError("the default settings are not valid");
  const defaults = loaded.config;
  return { ...defaults, ...given, log: { ...defaults.log, ...given.log } };
}

export function completeEnv(given: GivenEnv): WithOptional<Env, "network"> {
  return { bcrypt: nodeBcrypt, openJwtKey, ...given };
}

function isComplete(given: GivenConfig): given is MemberConfig {
  return addedSettings.every((name) => name in given) && "outputs" in given.log && "rotation" in given.log;
}
