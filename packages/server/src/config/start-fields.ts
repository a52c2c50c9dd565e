/**
 * What a member says of its configuration when it starts, by etcd's names: the first thing that is looked for in the log
 * of one that does not do what it should. Source: etcd server/embed/etcd.go print.
 */

import { build } from "@etcd-ts/api/build";
import { formatDuration } from "@etcd-ts/cli/go-values";
import type { MemberUrl } from "@etcd-ts/store";
import { serverVersion } from "../version.js";
import type { MemberConfig } from "./member-config.js";
import { shownValue } from "./shown-values.js";

export function startFields(config: MemberConfig): Readonly<Record<string, unknown>> {
  const { autoCompaction, discovery } = config;
  return {
    "etcd-version": serverVersion,
    "etcd-ts-version": build.version,
    "git-sha": build.commit,
    name: config.name,
    "data-dir": config.dataDir,
    "wal-dir": config.walDir ?? "",
    memory: config.memory,
    "force-new-cluster": config.forceNewCluster,
    "heartbeat-interval": formatDuration(config.heartbeatMs),
    "election-timeout": formatDuration(config.electionMs),
    "initial-election-tick-advance": config.initialElectionTickAdvance,
    "snapshot-count": config.snapshotCount,
    "max-wals": config.maxWals,
    "snapshot-catchup-entries": config.snapshotCatchupEntries,
    "initial-advertise-peer-urls": texts(config.initialAdvertisePeerUrls),
    "listen-peer-urls": texts(config.listenPeerUrls),
    "advertise-client-urls": texts(config.advertiseClientUrls),
    "listen-client-urls": texts(config.listenClientUrls),
    "listen-client-http-urls": texts(config.listenClientHttpUrls),
    "listen-metrics-urls": texts(config.listenMetricsUrls),
    cors: config.cors,
    "host-whitelist": config.hostWhitelist,
    "initial-cluster": shownValue("initial-cluster", config.initialCluster),
    "initial-cluster-state": config.initialClusterState,
    "initial-cluster-token": config.initialClusterToken,
    "quota-backend-bytes": config.quotaBackendBytes,
    "max-request-bytes": config.maxRequestBytes,
    "max-concurrent-streams": config.maxConcurrentStreams,
    "pre-vote": config.preVote,
    "feature-gates": config.featureGates,
    "corrupt-check-time-interval": formatDuration(config.corruptCheckMs),
    "compact-check-time-interval": formatDuration(config.compactHashCheckMs),
    "auto-compaction-mode": autoCompaction.kind,
    "auto-compaction-retention": retention(autoCompaction),
    "discovery-endpoints": discovery?.endpoints.map((endpoint) => shownValue("url", endpoint)) ?? [],
    "downgrade-check-interval": formatDuration(config.downgradeCheckMs),
    "max-learners": config.maxLearners,
    "v2-deprecation": "write-only",
  };
}

function texts(urls: readonly MemberUrl[]): readonly string[] {
  return urls.map(({ text }) => shownValue("url", text));
}

function retention(mode: MemberConfig["autoCompaction"]): string {
  if (mode.kind === "off") return "0s";
  return mode.kind === "periodic" ? formatDuration(mode.periodMs) : String(mode.retention);
}
