/** Assembles a member as its flags say: with `--join` once it has a place in a cluster, otherwise at once. */

import { AutoMembership } from "../auto-membership/auto-membership.js";
import { BackupGuard, type BackupGuardPorts, needsBackupGuard } from "../bootstrap/backup-guard.js";
import { isFromDemotedLeader } from "../bootstrap/demoted-leader.js";
import { waitToFound } from "../bootstrap/empty-founder.js";
import { decideOnForce, noteForceFlag, wasForceSet } from "../bootstrap/force-rules.js";
import { confirmForce } from "../bootstrap/force-survey.js";
import type { StartChecks } from "../bootstrap/open-storage.js";
import { checkOrphanedLog, findOrphanedLog } from "../bootstrap/orphaned-log.js";
import { meetRestoredMembers } from "../bootstrap/restore-meeting.js";
import type { JoinConfig, MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { hexId } from "../peers/identity.js";
import { refuseUnfinishedRestore } from "../storage/unfinished-restore.js";
import { type AssembledMember, type AssemblyOptions, assembleMember } from "./assembly.js";
import { DiallingPeers } from "./dialling-peers.js";
import { startingPort } from "./starting-port.js";

export interface EntryOptions extends Omit<AssemblyOptions, "checks" | "reportRemoval"> {
  /** The peer port listens at these URLs. */
  readonly listenUrls: readonly string[];
  /** This process has just accepted the plan of a recovery. */
  readonly hasFreshPlan: boolean;
  /** Gives a founder its data from a backup, unless it has some. */
  restore(config: MemberConfig): Promise<void>;
  /** The start waits for other members, which may take long. */
  onWaiting(): void;
  /** See `StartChecks`. */
  backedUpRevision(): Promise<number>;
  /** A member that takes no backups needs none. */
  readonly backupStore?: BackupGuardPorts;
}

export interface EnteredMember extends AssembledMember {
  /** Start it after the member, and stop it before the member. */
  readonly autoMembership?: Pick<AutoMembership, "close" | "start" | "stop">;
}

export async function enterCluster(given: Env, config: MemberConfig, options: EntryOptions): Promise<EnteredMember> {
  // Later, `--join` would take these files for a former member's, and a repair for a lost database.
  await refuseUnfinishedRestore(given.disk, `${config.dataDir}/member`);
  const { port, route, holdEmpty } = startingPort(given, options.listenUrls, options.onWaiting);
  const env = { ...given, network: port.network };
  const checks: StartChecks = {
    hasFreshPlan: options.hasFreshPlan,
    backedUpRevision: options.backedUpRevision,
    // With `--join`, the flag is decided on before the member is opened.
    confirmForce: async (own) => config.join !== undefined || confirmForce(env, config, route, own),
    meetRestoredMembers: () => meetRestoredMembers(env, config, route, options.backedUpRevision),
  };
  const guard = backupGuardOf(env, config, options, holdEmpty);
  try {
    if (guard !== undefined && config.join === undefined) {
      const { connectDiscovery } = options;
      await waitToFound(env, config, { guard, connectDiscovery, listen: () => route.serve({}) });
      holdEmpty();
    }
    const entered = await (config.join === undefined
      ? enterWithoutJoin(env, config, { ...options, checks })
      : enterWithJoin(env, { ...config, join: config.join }, { ...options, checks }, guard));
    const connect: EnteredMember["connect"] = (urls) => entered.connect(urls).finally(() => route.end());
    const release = (): Promise<void> => port.close().finally(() => entered.lock.release());
    return { ...entered, connect, lock: { ...entered.lock, release } };
  } catch (error) {
    await port.close();
    throw error;
  } finally {
    guard?.close();
  }
}

function backupGuardOf(
  env: Env,
  config: MemberConfig,
  { backupStore }: EntryOptions,
  holdEmpty: BackupGuardPorts["onHeld"],
): BackupGuard | undefined {
  if (backupStore === undefined || !needsBackupGuard(config)) return undefined;
  const onHeld: BackupGuardPorts["onHeld"] = (description, facts) => {
    // With `--join`, the peer port has its own responses.
    if (config.join === undefined) holdEmpty(description, facts);
    backupStore.onHeld(description, facts);
  };
  return new BackupGuard(env, config.backupAbandonedHistories, { ...backupStore, onHeld });
}

type CheckedOptions = EntryOptions & Pick<AssemblyOptions, "checks">;

async function enterWithJoin(
  env: Env,
  config: MemberConfig & { readonly join: JoinConfig },
  options: CheckedOptions,
  guard: BackupGuard | undefined,
): Promise<EnteredMember> {
  const autoMembership = await AutoMembership.create(env, config, config.join, options.metrics);
  const reportRemoval = (): void => autoMembership.noteRemoval();
  const assembled = await autoMembership.open({
    listenUrls: options.listenUrls,
    restore: options.restore,
    guard,
    removed: (reason) => options.removed(reason),
    assemble: (ownEnv, ownConfig, admission) =>
      assembleMember(ownEnv, ownConfig, { ...options, admission, reportRemoval }),
    abandon: ({ member, lock }) => {
      options.metrics.removePeer(hexId(member.memberId));
      return member.stop().finally(() => lock.release());
    },
  });
  return { ...assembled, autoMembership };
}

async function enterWithoutJoin(env: Env, given: MemberConfig, options: CheckedOptions): Promise<AssembledMember> {
  const config = await withoutLeftOverForce(env, given);
  const orphan = await findOrphanedLog(env, config);
  const peers = orphan && new DiallingPeers(env, orphan.clusterId);
  try {
    if (orphan !== undefined && peers !== undefined) {
      await checkOrphanedLog(env, config, orphan, () => peers.urls(options.listenUrls, config.electionMs));
    }
    await options.restore(config);
    const ownEnv = peers === undefined ? env : { ...env, network: peers.port.network };
    const assembled = await assembleMember(ownEnv, config, options);
    await noteForceFlag(env.disk, config, { isSet: given.forceNewCluster }).catch(async (error: unknown) => {
      await assembled.member.stop().finally(() => assembled.lock.release());
      throw error;
    });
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

async function withoutLeftOverForce({ disk, logger }: Env, config: MemberConfig): Promise<MemberConfig> {
  if (!config.forceNewCluster) return config;
  const facts = { hasQuorum: false, otherForcingUrl: undefined, isLeftOver: await wasForceSet(disk, config) };
  return { ...config, forceNewCluster: decideOnForce(logger, facts, []) };
}
