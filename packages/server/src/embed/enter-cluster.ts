/** Assembles a member as its flags say: with `--join` once it has a place in a cluster, otherwise at once. */

import { AutoMembership } from "../auto-membership/auto-membership.js";
import { isFromDemotedLeader } from "../bootstrap/demoted-leader.js";
import { checkOrphanedLog, findOrphanedLog } from "../bootstrap/orphaned-log.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { hexId } from "../peers/identity.js";
import { type AssembledMember, type AssemblyOptions, assembleMember } from "./assembly.js";
import { DiallingPeers } from "./dialling-peers.js";

export interface EntryOptions extends AssemblyOptions {
  /** The peer port listens at these URLs. */
  readonly listenUrls: readonly string[];
  /** Gives a founder its data from a backup, unless it has some. */
  restore(config: MemberConfig): Promise<void>;
  /** The member must stop: it was removed, or `--join` has found this fault with its identity. */
  removed(reason?: string): void;
}

export interface EnteredMember extends AssembledMember {
  /** Start it after the member, and stop it before the member. */
  readonly autoMembership?: Pick<AutoMembership, "close" | "start" | "stop">;
}

export async function enterCluster(env: Env, config: MemberConfig, options: EntryOptions): Promise<EnteredMember> {
  if (config.join === undefined) return enterWithoutJoin(env, config, options);
  const autoMembership = await AutoMembership.create(env, config, config.join, options.metrics);
  const removed = (): void => autoMembership.noteRemoval();
  const assembled = await autoMembership.open({
    listenUrls: options.listenUrls,
    restore: options.restore,
    removed: (reason) => options.removed(reason),
    assemble: (ownEnv, ownConfig, admission) => assembleMember(ownEnv, ownConfig, { ...options, admission, removed }),
    abandon: ({ member, lock }) => {
      options.metrics.removePeer(hexId(member.memberId));
      return member.stop().finally(() => lock.release());
    },
  });
  return { ...assembled, autoMembership };
}

async function enterWithoutJoin(env: Env, config: MemberConfig, options: EntryOptions): Promise<AssembledMember> {
  const orphan = await findOrphanedLog(env, config);
  const peers = orphan && new DiallingPeers(env, orphan.clusterId);
  try {
    if (orphan !== undefined && peers !== undefined) {
      await checkOrphanedLog(env, config, orphan, () => peers.urls(options.listenUrls, config.electionMs));
    }
    await options.restore(config);
    const ownEnv = peers === undefined ? env : { ...env, network: peers.port.network };
    const assembled = await assembleMember(ownEnv, config, options);
    // With `--join`, the watch over the member's identity does this.
    assembled.peers.ignore(
      (message) => isFromDemotedLeader(assembled.member, message),
      () => {},
    );
    return assembled;
  } catch (error) {
    await peers?.port.close();
    throw error;
  }
}
