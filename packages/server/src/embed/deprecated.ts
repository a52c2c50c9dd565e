/** Fills in what programs that were written against earlier releases do not give to `startMember`. */

import { BootstrapError } from "../config/bootstrap-error.js";
import { configFromFlags } from "../config/load-config.js";
import type { BaseConfig, LogConfig, MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { nodeBcrypt } from "../platform/security/bcrypt.js";
import { openJwtKey } from "../platform/security/jwt.js";

type WithOptional<Whole, Name extends keyof Whole> = Omit<Whole, Name> & Partial<Pick<Whole, Name>>;

/** The settings of a member. One that is left out has the default of its flag. @hidden */
export type GivenConfig = WithOptional<Omit<MemberConfig, "log">, Exclude<keyof MemberConfig, keyof BaseConfig>> & {
  readonly log: WithOptional<LogConfig, "outputs" | "rotation">;
};

/** The world of a member. Without a network, that is made from the member's certificates. */
export type GivenEnv = WithOptional<Env, "network" | "bcrypt" | "openJwtKey">;

/** A setting that is given as `undefined` counts as left out. */
export function completeConfig(given: GivenConfig): MemberConfig {
  const loaded = configFromFlags({});
  if (loaded.kind !== "run") throw new BootstrapError("the default settings are not valid");
  const defaults = loaded.config;
  const defined = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  return { ...defaults, ...defined, log: { ...defaults.log, ...given.log } };
}

export function completeEnv(given: GivenEnv): WithOptional<Env, "network"> {
  return { bcrypt: nodeBcrypt, openJwtKey, ...given };
}
