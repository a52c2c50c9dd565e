/**
 * The write-ahead log of a member, opened or begun, and with it the ids of the member and its cluster.
 *  Source: etcd server/etcdserver/bootstrap.go.
 */

import { encodeUtf8 } from "@etcd-ts/api";
import { decodeMetadata } from "@etcd-ts/api/etcdserverpb";
import { emptyHardState, type HardState, isEmptyHardState, MemoryStorage, type Peer } from "@etcd-ts/raft";
import { type Member as ClusterMember, type Membership, stringifyMember } from "@etcd-ts/store";
import { BootstrapError, LostRecordsError } from "../config/bootstrap-error.js";
import { checkedInitialCluster, localCluster, type NewCluster, newCluster } from "../config/initial-cluster.js";
import type { DiscoveryConfig, MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { replaceOrKeepDatabase, withAdvice } from "../storage/recovery-advice.js";
import type { LogContents } from "../storage/wal/log-reader.js";
import type { SnapshotMark } from "../storage/wal/messages.js";
import { newLogMetadata } from "../storage/wal/metadata.js";
import { type OpenedWal, Wal, type WalOptions } from "../storage/wal/wal.js";
import { checkConfiguredMember } from "./configured-member.js";
import { type DiscoveryService, discoverMembers } from "./discovery.js";
import type { MemberDirectories } from "./find-database.js";
import { refuseOlderCluster, refuseWrongMembers } from "./import-checks.js";
import { checkForgotNothing, checkNotBootstrapped, joinCluster } from "./join.js";
import { clearLossEvidence, readLossEvidence } from "./lost-records.js";
import { type DatabaseFacts, findMatchingRecord } from "./matching-snapshot-record.js";

export interface Identity {
  readonly memberId: bigint;
  readonly clusterId: bigint;
}

export interface OpenedLog extends Identity {
  readonly wal: Wal;
  readonly log: MemoryStorage;
  readonly markedIndex: number;
  /** Members of a cluster that begins now; undefined when there was a log or a cluster already. */
  readonly bootstrapPeers: readonly Peer[] | undefined;
  readonly members: readonly ClusterMember[];
}

export type ConnectDiscovery = (config: DiscoveryConfig) => DiscoveryService;

/** The place that a cluster has given to a new member by automatic membership. */
export interface Admission extends Identity {
  readonly members: readonly ClusterMember[];
}

export interface LogOptions extends WalOptions {
  readonly connectDiscovery: ConnectDiscovery | undefined;
  readonly admission?: Admission | undefined;
}

/** What the database says, which the log has to fit. */
export interface RestoredState {
  readonly facts: DatabaseFacts;
  readonly membership: Membership;
  /** Whether this start has made the database from that of Go etcd. */
  readonly isImported?: boolean;
}

export async function openLog(
  env: Env,
  directories: MemberDirectories,
  config: MemberConfig,
  state: RestoredState,
  options: LogOptions,
): Promise<OpenedLog> {
  const { memberDirectory, walDirectory } = directories;
  if (await Wal.exists(env.disk, walDirectory)) return reopenLog(env, directories, config, state, options);
  if (state.facts.applied.index > 0) {
    const finding = `${walDirectory} has no write-ahead log, but ${state.facts.description} has data`;
    throw new BootstrapError(withAdvice(finding, `check --wal-dir; ${replaceOrKeepDatabase}`));
  }
  const begun = await identify(env, config, options);
  env.logger.log("info", "starting local member", {
    "local-member-id": begun.memberId.toString(16),
    "cluster-id": begun.clusterId.toString(16),
  });
  await clearLossEvidence(env.disk, memberDirectory);
  return beginLog(env, walDirectory, begun, options);
}

/** Opens the log if it continues the database and has lost nothing. */
async function openChecked(
  env: Env,
  directories: MemberDirectories,
  config: MemberConfig,
  { facts, membership, isImported }: RestoredState,
  options: LogOptions,
): Promise<{ readonly mark: SnapshotMark; readonly opened: OpenedWal }> {
  const { mark, read, check } = await findMatchingRecord(env, directories.walDirectory, facts);
  const evidence = acceptsLoss(config) ? undefined : await readLossEvidence(env.disk, directories);
  const checkAll = (contents: LogContents): void => {
    const data = { dataDir: config.dataDir, membership, index: facts.applied.index, mark, log: contents };
    if (isImported) refuseOlderCluster(data);
    check(contents);
    if (isImported && !config.forceNewCluster) refuseWrongMembers(data);
    evidence?.check(contents);
    const memberId = decodeMetadata(contents.metadata).nodeId;
    checkConfiguredMember(config, membership, { directory: directories.walDirectory, memberId });
  };
  return { mark, opened: await Wal.open(env, directories.walDirectory, mark, { ...options, read, check: checkAll }) };
}

export function acceptsLoss({ forceNewCluster, unsafeRejoin }: MemberConfig): boolean {
  return forceNewCluster || unsafeRejoin;
}

async function reopenLog(
  env: Env,
  directories: MemberDirectories,
  config: MemberConfig,
  state: RestoredState,
  options: LogOptions,
): Promise<OpenedLog> {
  const { mark, opened } = await openChecked(env, directories, config, state, options);
  try {
    return await resumeLog(env, directories.walDirectory, config, { ...state, mark, opened }, options);
  } catch (error) {
    await Promise.allSettled([opened.wal.close()]);
    throw error;
  }
}

async function resumeLog(
  env: Env,
  directory: string,
  config: MemberConfig,
  state: RestoredState & { readonly mark: SnapshotMark; readonly opened: OpenedWal },
  options: LogOptions,
): Promise<OpenedLog> {
  const { mark, opened } = state;
  const consistent = state.facts.applied;
  const { nodeId, clusterId } = decodeMetadata(opened.metadata);
  if (isEmptyHardState(opened.hardState) && consistent.index === 0) {
    return beginAgain(env, directory, config, { wal: opened.wal, memberId: nodeId, clusterId }, options);
  }
  if (config.discovery !== undefined) {
    const message = "discovery token is ignored since cluster already initialized; valid logs are found";
    env.logger.log("warn", message, { "wal-dir": directory });
  }
  const { hardState, entries } = opened;
  env.logger.log("info", "restarting local member", {
    "cluster-id": clusterId.toString(16),
    "local-member-id": nodeId.toString(16),
    "commit-index": hardState.commit,
  });
  const log = new MemoryStorage();
  const confState = state.membership.confState();
  log.applySnapshot({ data: undefined, metadata: { index: mark.index, term: mark.term, confState } });
  log.setHardState(hardState);
  log.append(entries);
  return {
    memberId: nodeId,
    clusterId,
    wal: opened.wal,
    log,
    markedIndex: mark.index,
    bootstrapPeers: undefined,
    members: state.membership.members(),
  };
}

/**
 * Handles a log whose first save was cut short by a crash. Without a hard state no message can have relied on it, so
 * the member begins as if it had no log, and any entries are overwritten. If its configuration has changed since, it is
 * another member and gets a new log.
 */
async function beginAgain(
  env: Env,
  directory: string,
  config: MemberConfig,
  found: Identity & { readonly wal: Wal },
  options: LogOptions,
): Promise<OpenedLog> {
  const begun = await identify(env, config, options);
  env.logger.log("info", "starting local member again, after its first start was cut short");
  const isSame = begun.memberId === found.memberId && begun.clusterId === found.clusterId;
  if (isSame) return { ...begun, wal: found.wal, log: new MemoryStorage(), markedIndex: 0 };
  await found.wal.close();
  await Wal.remove(env.disk, directory);
  return beginLog(env, directory, begun, options);
}

/** The identity of a member whose log begins now. */
type Beginning = Pick<OpenedLog, "memberId" | "clusterId" | "bootstrapPeers" | "members">;

async function beginLog(env: Env, directory: string, begun: Beginning, options: WalOptions): Promise<OpenedLog> {
  const metadata = newLogMetadata(env.random, { nodeId: begun.memberId, clusterId: begun.clusterId });
  const wal = await Wal.create(env, directory, metadata, options);
  const log = new MemoryStorage();
  log.setHardState(emptyHardState satisfies HardState);
  return { ...begun, wal, log, markedIndex: 0 };
}

/** The ids of this member and its cluster, new or existing. */
async function identify(
  env: Env,
  config: MemberConfig,
  { connectDiscovery, admission }: LogOptions,
): Promise<Beginning> {
  if (admission !== undefined) return { ...admission, bootstrapPeers: undefined };
  if (config.join !== undefined && config.initialCluster === "") {
    throw new LostRecordsError("the write-ahead log is empty, and nothing records which cluster it was begun for");
  }
  if (config.initialClusterState === "existing") {
    if (config.discovery !== undefined) {
      throw new BootstrapError("discovery URL should not be set when joining existing initial cluster");
    }
    const { self, clusterId, members } = await joinCluster(env, localCluster(config), config);
    if (!config.unsafeRejoin) checkForgotNothing(self);
    return { memberId: self.id, clusterId, bootstrapPeers: undefined, members };
  }
  const { self, clusterId, members } = await firstCluster(env, config, connectDiscovery);
  const bootstrapPeers = members.map((member) => ({ id: member.id, context: encodeUtf8(stringifyMember(member)) }));
  return { memberId: self.id, clusterId, bootstrapPeers, members };
}

/** The members that begin a cluster together, from `--initial-cluster` or through the discovery service. */
async function firstCluster(
  env: Env,
  config: MemberConfig,
  connectDiscovery: ConnectDiscovery | undefined,
): Promise<NewCluster> {
  const { name, discovery } = config;
  const advertisedPeerUrls = config.initialAdvertisePeerUrls.map((url) => url.text);
  const { initialCluster, token } = firstMembers(config);
  const flags = { name, initialCluster, advertisedPeerUrls };
  // With `--join` the list is a recorded founding, and the check of the identity decides whether its founder may move.
  const cluster = config.join === undefined ? await checkedInitialCluster(env, flags) : localCluster(flags);
  const local = { name, token };
  const alone = newCluster(env.digest, cluster, local);
  const own = { hasStore: Boolean(config.backupUrl || config.backupDir) };
  await checkNotBootstrapped(env, alone.self, cluster, own);
  if (discovery === undefined || connectDiscovery === undefined) return alone;
  env.logger.log("info", "Bootstrapping cluster using v3 discovery.");
  const options = { token, memberId: alone.self.id, own: initialCluster };
  const found = await discoverMembers(env, connectDiscovery(discovery), options);
  const discovered = localCluster({ name, initialCluster: found });
  await checkNotBootstrapped(env, alone.self, discovered, own);
  return newCluster(env.digest, discovered, local);
}

/** The founders that the flags name, and the token of their ids. With discovery, that is only this member. */
export function firstMembers(config: MemberConfig): { readonly initialCluster: string; readonly token: string } {
  const { name, discovery, initialAdvertisePeerUrls } = config;
  if (discovery === undefined) return { initialCluster: config.initialCluster, token: config.initialClusterToken };
  const initialCluster = initialAdvertisePeerUrls.map(({ text }) => `${name}=${text}`).join(",");
  return { initialCluster, token: discovery.token };
}
