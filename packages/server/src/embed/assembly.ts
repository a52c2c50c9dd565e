/**
 * A member with what joins it to the others and watches over it: everything but the ports of its clients. The simulator
 * runs it as it is.
 */

import { assert } from "@etcd-ts/api";
import { type BootstrapOptions, type OpenedMember, openMember } from "../bootstrap/bootstrap.js";
import type { Identity } from "../bootstrap/open-log.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { versionBody } from "../http/client-handler.js";
import { CorruptionMonitor } from "../maintenance/corruption-monitor.js";
import { VersionMonitor } from "../maintenance/version-monitor.js";
import { memberProbe } from "../member/probe.js";
import { promoteHere } from "../member/promotion.js";
import { corruptionOptions } from "../peers/peer-hashes.js";
import { PeerNetwork } from "../peers/peer-network.js";
import { restoreIdOf } from "../peers/restore-id.js";
import { RepairService } from "../repair/repair-service.js";
import type { Repairer } from "../repair/repairer.js";
import { requestTimeoutMs } from "../request-timeout.js";

export interface AssemblyOptions extends Omit<BootstrapOptions, "makeTransport"> {
  /** See `PeerNetworkOptions`. */
  readonly reportRemoval?: (() => void) | undefined;
  /** The member must stop: it was removed, or for the given reason. */
  removed(reason?: string): void;
}

export interface AssembledMember extends Omit<OpenedMember, "peers"> {
  readonly peers: PeerNetwork;
  /** The peer URLs of the members that it knows as it is opened, by id. */
  readonly firstPeers: OpenedMember["peers"];
  /** Whether it knows of other members as it starts. */
  readonly hasPeers: boolean;
  readonly versions: VersionMonitor;
  readonly corruption: CorruptionMonitor;
  /** Start it after the member, and stop it before the member. */
  readonly repairer: Repairer;
  /** Connects to the other members and serves them at `listenUrls`. The member itself is started after that. */
  connect(listenUrls: readonly string[]): Promise<void>;
}

export async function assembleMember(
  env: Env,
  config: MemberConfig,
  options: AssemblyOptions,
): Promise<AssembledMember> {
  let network: PeerNetwork | undefined;
  const makeTransport = (identity: Identity): PeerNetwork => {
    network = makeNetwork(env, config, identity, options);
    return network;
  };
  const { peers: firstPeers, ...opened } = await openMember(env, config, { ...options, makeTransport });
  const peers = network;
  assert(peers !== undefined, "a member is opened with its transport");
  const { member, placeholder } = opened;
  const restoreId = (): string | undefined => restoreIdOf(member, opened);
  peers.restoreId = restoreId;
  const peerUrls = config.initialAdvertisePeerUrls.map((url) => url.text);
  const repair = new RepairService({
    ...env,
    member,
    local: { memberId: member.memberId, clusterId: member.clusterId, peerUrls: () => peerUrls, restoreId },
    silenceMsMax: config.raftReadTimeoutMs,
    peerIds: placeholder?.peerIds,
    connect: (peer) => peers.addPeer(peer.id, peer.peerUrls),
    failed: options.failed,
  });
  peers.firstRoutes = repair;
  return {
    ...opened,
    peers,
    firstPeers,
    hasPeers: placeholder !== undefined || firstPeers.size > 1 || member.membership.members().length > 1,
    versions: new VersionMonitor(member, () => peers.versions()),
    corruption: new CorruptionMonitor({
      ...corruptionOptions(env, member, config, peers),
      reportOutvoted: (id, revision) => repair.reportOutvoted(id, revision),
    }),
    repairer: repair.repairer,
    connect: (listenUrls) => peers.start(member, firstPeers, listenUrls),
  };
}

function makeNetwork(env: Env, config: MemberConfig, identity: Identity, options: AssemblyOptions): PeerNetwork {
  return new PeerNetwork({
    env,
    memberId: identity.memberId,
    clusterId: identity.clusterId,
    advertisedUrls: config.initialAdvertisePeerUrls.map((url) => url.text),
    electionMs: config.electionMs,
    heartbeatMs: config.heartbeatMs,
    leaderPriority: config.leaderPriority,
    readTimeoutMs: config.raftReadTimeoutMs,
    writeTimeoutMs: config.raftWriteTimeoutMs,
    metrics: options.metrics,
    requestTimeoutMs: requestTimeoutMs(config),
    endpoints: {
      versionBody: (asked) => versionBody(memberProbe(asked)),
      promote: (asked, id, done) => void promoteHere(asked, id, config, done),
    },
    memberDirectory: `${config.dataDir}/member`,
    reportRemoval: options.reportRemoval,
    removed: (reason) => options.removed(reason),
  });
}
