/** A member with its listeners, in this process: what `etcd` runs and what a program embeds (`embedded.ts`). */

import { settingsOf } from "@etcd-ts/api";
import { flushResponses, StatusCode, type TlsSource } from "@etcd-ts/grpc";
import type { MemberUrl } from "@etcd-ts/store";
import { CrashCounter } from "../bootstrap/crash-counter.js";
import { withDiscoveredCluster } from "../bootstrap/discovery-srv.js";
import { markAsOurs } from "../bootstrap/go-directory.js";
import { publishAttributes } from "../bootstrap/publisher.js";
import { BootstrapError } from "../config/bootstrap-error.js";
import { type FeatureGate, featureGateTable } from "../config/feature-gates.js";
import type { MemberConfig } from "../config/member-config.js";
import { startFields } from "../config/start-fields.js";
import { type Env, isInPlace } from "../env.js";
import type { Member } from "../member/member.js";
import { MemberMetrics } from "../metrics/member-metrics.js";
import { NodeDisk } from "../platform/disk/disk.js";
import { fileThreads } from "../platform/disk/file-threads.js";
import { createNodeEnv } from "../platform/env.js";
import { probeLmdb } from "../platform/lmdb/lmdb-probe.js";
import { openAuditWriter } from "../platform/log/writers.js";
import { discoveryService } from "../platform/network/discovery-client.js";
import { createNetwork, type PeerTls } from "../platform/network/peer-http.js";
import { bindPorts, type MemberPorts } from "../platform/network/ports.js";
import { processFacts } from "../platform/process/process-facts.js";
import { withSelfSigned } from "../platform/security/self-signed.js";
import { contentsOf, peerTls, serverTls } from "../platform/security/tls.js";
import { plainStatusOf } from "../refusal.js";
import { requestTimeoutMs } from "../request-timeout.js";
import { memoryConfig, memoryEnv } from "../storage/memory/memory-env.js";
import { loadJournal, saveJournal } from "../storage/saved-journal.js";
import { supervisedClock } from "../supervised-clock.js";
import type { AssembledMember } from "./assembly.js";
import { backgroundTasks, fullIntervalMs } from "./background-tasks.js";
import type { ClientAccess } from "./client-ports.js";
import { ClientSide } from "./client-side.js";
import { openContinuousBackup } from "./continuous-backup.js";
import { type EntryOptions, enterCluster } from "./enter-cluster.js";
import { enableAuthentication, readRootPassword } from "./initial-root.js";
import { keptDirectory } from "./kept-directory.js";
import { portServiceOf } from "./leaderless-ports.js";
import { MemberEnd } from "./member-end.js";
import { type Opening, Reopener } from "./reopener.js";
import type { TlsInUse } from "./resource-rows.js";
import { backedUpRevision, listHistories, ownStanding } from "./store-histories.js";
import { WaitingProbes } from "./waiting-probes.js";

/** A member that runs in this process. */
export interface Etcd {
  /** Where clients reach the member: the URLs it advertises, a port of 0 replaced by the one bound for it. */
  readonly clientUrls: readonly string[];
  /** @internal */
  readonly member: Member;
  /** Drains calls, flushes, closes and releases the data directory. */
  close(): Promise<void>;
}

/** Without a network, one is made from the member's certificates. */
type Platform = Omit<Env, "network"> & Partial<Pick<Env, "network">>;

/** What a member is started with besides its configuration. */
export interface StartOptions {
  /** @internal It replaces the ports on Node, for the program, the simulator and tests. */
  readonly env?: Platform;
  /** The member could not go on; it serves no more requests. By default the process exits. */
  readonly onFailure?: (error: Error) => void;
  /** @internal The caller has logged the version and the settings. */
  readonly hasLoggedStart?: boolean;
  /** @internal Called when the member's data are open, before it joins its peers. */
  readonly onOpened?: (opened: { readonly hasPeers: boolean }) => void;
  /** @internal The caller starts the threads of platform/disk/file-threads.ts. */
  readonly hasFileThreads?: boolean;
}

/** Starts a member and resolves when it is ready. Rejects with the fault that kept it from starting. */
export async function startMember(given: MemberConfig, options: StartOptions = {}): Promise<Etcd> {
  const hasRealDisk = !given.memory && (options.env === undefined || options.env.disk instanceof NodeDisk);
  if (!hasRealDisk || options.hasFileThreads === true) return runWithLogs(given, options);
  const release = once(async () => fileThreads.release());
  try {
    const [, etcd] = await Promise.all([fileThreads.retain(), runWithLogs(given, options)]);
    const { close } = etcd;
    return Object.assign(etcd, { close: once(() => close().finally(release)) });
  } catch (error) {
    await release();
    throw error;
  }
}

/** Closes the logs that it has opened when the member is closed or fails to start. */
async function runWithLogs(given: MemberConfig, options: StartOptions): Promise<Etcd> {
  let config = given;
  const { log, memoryLimitBytes } = config;
  const env = options.env ?? createNodeEnv({ logLevel: log.level, log, memoryLimitBytes });
  const closeLog = async (): Promise<unknown> => env === options.env || env.logger.close?.();
  const reopener = new Reopener({
    clock: env.clock,
    closeMsMax: requestTimeoutMs(config),
    open: async (opening) => {
      const surroundings = await worldOf(config, env);
      config = configToReopen(config, surroundings.access.ports);
      return runMember(surroundings, options, opening);
    },
    failed: (error) => new MemberEnd(env, { onFailure: options.onFailure, close: async () => {} }).failed(error),
  });
  try {
    await reopener.start();
  } catch (error) {
    await closeLog();
    throw error;
  }
  return {
    clientUrls: reopener.current.clientUrls,
    get member() {
      return reopener.current.member;
    },
    close: once(() => reopener.close().finally(closeLog)),
  };
}

async function runMember(
  surroundings: Surroundings,
  options: StartOptions,
  opening: Opening,
): Promise<Omit<Etcd, "close">> {
  const { world, config, access, tlsInUse } = surroundings;
  let closeParts = (): Promise<void> => access.ports.close();
  const close = once(() => closeParts().finally(() => access.auditLines?.close()));
  const end = new MemberEnd(world, { onFailure: options.onFailure, walDir: config.walDir, close });
  const failed = (error: Error): void => end.failed(error);
  const env = { ...world, clock: supervisedClock(world.clock, failed) };
  if (!options.hasLoggedStart) env.logger.log("info", "starting an etcd server", startFields(config));
  const crashes = new CrashCounter(env, probeLmdb);
  const probes = new WaitingProbes(access.ports, env.logger);
  if (config.join !== undefined) probes.serve();
  try {
    const backup = await openContinuousBackup(env, config, fullIntervalMs);
    const assembled = await enterCluster(env, config, {
      ...entryOptions(env, config, crashes),
      ...{ failed, hasFreshPlan: opening.isReopening, onWaiting: () => void probes.serve() },
      ...backupOptions(surroundings, probes),
      removed: (reason) => end.removed({ rejoins: config.join !== undefined, reason }),
    });
    const { member, autoMembership } = assembled;
    end.quarantine = member.quarantine;
    closeParts = async () => {
      await member.stop().finally(() => autoMembership?.close());
      await access.ports.close();
      await crashes.ended().finally(() => assembled.lock.release());
    };
    options.onOpened?.(assembled);
    const clients = new ClientSide(env, config, member, { access, tlsInUse, backup, reopen: opening.reopen });
    const tasks = backgroundTasks(env, config, member, keptDirectory(env.disk, config.dataDir, assembled.lock, failed));
    closeParts = async () => {
      end.expect();
      env.logger.log("info", "closing etcd server", nameFields(config));
      autoMembership?.stop();
      // Before clients are drained, which takes the whole grace period when they have watches.
      await member.resignToStop();
      await tasks.stop();
      await stopChecks(assembled);
      await clients.close();
      await backup?.stop(); // After the last write of a client.
      await member.stop();
      if (!config.memory && isInPlace(assembled.lock)) await saveJournal(env, config.dataDir, member);
      await Promise.all([autoMembership?.close(), probes.close()]);
      await access.ports.close();
      await crashes.ended();
      await assembled.lock.release();
      env.logger.log("info", "closed etcd server", nameFields(config));
    };
    await takePart(env, assembled, config);
    end.throwIfEnded();
    opening.running(close);
    autoMembership?.start();
    clients.start();
    await probes.close();
    await becomeReady({ ...surroundings, world: env }, assembled, { end, clientUrls: clients.advertisedUrls });
    clients.serve();
    crashes.serving();
    tasks.start();
    await backup?.start(member);
    // Nothing may be awaited after this line: until the caller has `close`, a signal skips the clean stop.
    env.logger.log("info", "ready to serve client requests");
    return { clientUrls: clients.advertisedUrls, member };
  } catch (error) {
    await Promise.all([probes.close(), close()]).then(() => crashes.ended());
    throw error;
  }
}

/** The steps before clients are served that need the member's data or a quorum. */
async function becomeReady(
  { world, config, rootPassword }: Surroundings,
  { member, repairer, versions }: AssembledMember,
  { end, clientUrls }: { readonly end: MemberEnd; readonly clientUrls: readonly string[] },
): Promise<void> {
  // Clients wait: a member without its database knows neither keys nor users.
  await repairer.whenWhole();
  versions.start();
  await publishAttributes(member, { name: config.name, clientUrls }, () => end.hasEnded);
  end.throwIfEnded();
  if (rootPassword !== undefined) await enableAuthentication(member, config, rootPassword, () => end.hasEnded);
  if (!config.memory) await markAsOurs(world.disk, config.dataDir);
  end.throwIfEnded();
}

/** Clients must find the member at the ports that the system has chosen. A flag that is meant for one start has acted. */
function configToReopen(config: MemberConfig, { clients }: MemberPorts): MemberConfig {
  const bound = (urls: readonly MemberUrl[], { isHttp }: { readonly isHttp: boolean }): readonly MemberUrl[] => {
    const chosen = clients.filter(({ only, isChosen }) => isChosen && (only === "http") === isHttp);
    const numbers = chosen.map(({ address }) => address.slice(address.lastIndexOf(":") + 1));
    return urls.map((url) => {
      const port = url.port === "0" ? numbers.shift() : undefined;
      return port === undefined ? url : { ...url, port, text: url.text.replace(/:0$/, `:${port}`) };
    });
  };
  return {
    ...{ ...config, forceNewCluster: false, unsafeRejoin: false },
    listenClientUrls: bound(config.listenClientUrls, { isHttp: false }),
    advertiseClientUrls: bound(config.advertiseClientUrls, { isHttp: false }),
    listenClientHttpUrls: bound(config.listenClientHttpUrls, { isHttp: true }),
  };
}

/** A removal, the start that it cuts short and a signal may each close the member, and must not write its files at once. */
function once(close: () => Promise<void>): () => Promise<void> {
  let closing: Promise<void> | undefined;
  return () => {
    closing ??= close();
    return closing;
  };
}

/** What a member needs from this process to open its data and enter its cluster. */
function entryOptions(
  env: Env,
  config: MemberConfig,
  crashes: CrashCounter,
): Omit<EntryOptions, "backedUpRevision" | "failed" | "hasFreshPlan" | "onWaiting" | "removed"> {
  return {
    listenUrls: config.listenPeerUrls.map((url) => url.text),
    restore: (founder) => restoreFromBackup(env, founder),
    metrics: createMetrics(config),
    connectDiscovery: discoveryService,
    ...(config.memory ? {} : { checkDatabase: (directory) => crashes.starting(directory) }),
    flushResponses,
  };
}

function backupOptions(
  { world, config, access }: Surroundings,
  probes: WaitingProbes,
): Pick<EntryOptions, "backedUpRevision" | "backupStore"> {
  return {
    backedUpRevision: () => backedUpRevision(world, config),
    backupStore: {
      listHistories: (signal) => listHistories(config, signal),
      onHeld: (description) => probes.explain(description, (port) => portServiceOf(world, config, access, port)),
    },
  };
}

async function restoreFromBackup(env: Env, config: MemberConfig): Promise<void> {
  if (!config.restoreFrom) return;
  const { restoreFounder } = await import("../bootstrap/restore-from.js");
  await restoreFounder(env, config, () => ownStanding(env, config));
}

function nameFields({ name, dataDir }: MemberConfig): Record<string, string> {
  return { name, "data-dir": dataDir };
}

/** Throws when a certificate cannot be read. */
function readPeerTls(config: MemberConfig, env: Pick<Env, "dns" | "logger">): PeerTls | undefined {
  const tls = peerTls(config, env);
  tls?.server();
  tls?.client();
  return tls;
}

/** Returns undefined when no port needs it. Throws when a certificate cannot be read. */
function readClientTls(config: MemberConfig, { clients, metrics }: MemberPorts): TlsSource | undefined {
  if (![...clients, ...metrics].some(({ isSecure }) => isSecure)) return undefined;
  const tls = serverTls(config.clientTls, config);
  tls();
  return tls;
}

interface Surroundings {
  readonly world: Env;
  readonly config: MemberConfig;
  readonly access: ClientAccess;
  readonly tlsInUse: TlsInUse;
  readonly rootPassword: string | undefined;
}

/**
 * The world that a member lives in, and its configuration made whole by what is found there: its ports are bound and its
 * certificates read. So whatever is wrong with those is said before there are data, which a corrected configuration
 * would have to fit.
 */
async function worldOf(given: MemberConfig, platform: Platform): Promise<Surroundings> {
  const rootPassword = await readRootPassword(platform, given);
  const certified = await withSelfSigned(given, platform.logger);
  const givenNetwork = platform.network;
  const ports = await bindPorts(givenNetwork === undefined ? certified : { ...certified, listenPeerUrls: [] });
  try {
    const config = await withDiscoveredCluster(platform, certified);
    const peers = givenNetwork === undefined ? readPeerTls(config, platform) : undefined;
    const network = givenNetwork ?? createNetwork(peers, undefined, ports.peers);
    const world: Env = { ...platform, network };
    const tls = readClientTls(config, ports);
    const auditLines = given.auditLog === "" ? undefined : openAuditWriter(given.auditLog, world.logger);
    const access = { ports, tls, auditLines };
    const tlsInUse = {
      server: tls,
      peerServer: peers?.server,
      peerClient: peers && (() => contentsOf(peers.client())),
    };
    const common = { access, tlsInUse, rootPassword };
    if (!given.memory) return { ...common, world, config };
    return { ...common, world: memoryEnv(world), config: memoryConfig(world, config) };
  } catch (error) {
    await ports.close();
    throw error;
  }
}

/** Source: etcd server/etcdserver/bootstrap.go maybeDefragBackend. */
async function defragmentAtStart(member: Member, { bootstrapDefragThresholdBytes }: MemberConfig): Promise<void> {
  if (bootstrapDefragThresholdBytes === 0 || member.quarantine.finding !== undefined) return;
  const size = member.backend.sizeBytes();
  const inUse = member.backend.sizeInUseBytes();
  if (size - inUse < bootstrapDefragThresholdBytes) {
    member.logger.log("info", "Skipping defragmentation", {
      "current-db-size-bytes": size,
      "current-db-size-in-use-bytes": inUse,
      "bootstrap-defrag-threshold-bytes": bootstrapDefragThresholdBytes,
    });
    return;
  }
  const refusal = await member.defragment();
  const failure = refusal && plainStatusOf(refusal);
  // Without room for the copy the member serves as it is; the defragmentation has logged that.
  if (failure !== undefined && failure.code !== StatusCode.resourceExhausted) throw new BootstrapError(failure.message);
}

/** Compares the data with the others' and joins them; from then on the member votes, applies and watches over itself. */
async function takePart(env: Env, assembled: AssembledMember, config: MemberConfig): Promise<void> {
  const { member, corruption, repairer } = assembled;
  await loadJournal(env, config.dataDir, member);
  await defragmentAtStart(member, config);
  // A conversion gives the rows new checksums, whatever they hold.
  const compares = config.featureGates.InitialCorruptCheck || member.quarantine.data.isConverted;
  const inconsistency = compares ? await corruption.checkInitially() : undefined;
  if (inconsistency !== undefined) member.quarantine.outvoted(inconsistency);
  await member.quarantine.data.settled();
  await assembled.connect(config.listenPeerUrls.map((url) => url.text));
  member.start();
  corruption.start();
  repairer.start();
}

function createMetrics(config: MemberConfig): MemberMetrics {
  const metrics = new MemberMetrics({ extensive: config.extensiveMetrics });
  metrics.autoCompactionEnabled = config.autoCompaction.kind === "off" ? 0 : 1;
  metrics.settings = settingsOf({ ...config, quotaBytes: config.quotaBackendBytes });
  metrics.runtimeVersion = processFacts.runtimeVersion;
  for (const [name, { stage }] of Object.entries(featureGateTable)) {
    metrics.featureEnabled.with(name, stage).value = config.featureGates[name as FeatureGate] ? 1 : 0;
  }
  return metrics;
}

function stopChecks({ versions, corruption, repairer }: Awaited<ReturnType<typeof enterCluster>>): Promise<void> {
  versions.stop();
  corruption.stop();
  return repairer.stop();
}
