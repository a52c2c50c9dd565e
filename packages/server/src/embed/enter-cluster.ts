/** Assembles a member as its flags say: with `--join` once it has a place in a cluster, otherwise at once. */

import { AutoMembership } from "../auto-membership/auto-membership.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { type AssembledMember, type AssemblyOptions, assembleMember } from "./assembly.js";

export interface EntryOptions extends AssemblyOptions {
  /** Where the peer port is served. */
  readonly listenUrls: readonly string[];
  /** Gives a founder its data from a backup, unless it has some. */
  restore(config: MemberConfig): Promise<void>;
}

export interface EnteredMember extends AssembledMember {
  /** To be started after the member, and stopped before it. */
  readonly autoMembership?: Pick<AutoMembership, "close" | "start" | "stop">;
}

export async function enterCluster(env: Env, config: MemberConfig, options: EntryOptions): Promise<EnteredMember> {
  if (config.join === undefined) {
    await options.restore(config);
    return assembleMember(env, config, options);
  }
  const autoMembership = await AutoMembership.create(env, config, config.join, options.metrics);
  const removed = (): void => void autoMembership.noteRemoval().then(() => options.removed());
  const assembled = await autoMembership.open({
    listenUrls: options.listenUrls,
    restore: options.restore,
    removed,
    assemble: (ownEnv, ownConfig, admission) => assembleMember(ownEnv, ownConfig, { ...options, admission, removed }),
    abandon: ({ member, lock }) => member.stop().finally(() => lock.release()),
  });
  return { ...assembled, autoMembership };
}
