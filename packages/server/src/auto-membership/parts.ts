/** What the parts of automatic membership share. */

import type { OpenedMember } from "../bootstrap/bootstrap.js";
import type { JoinConfig, MemberConfig } from "../config/member-config.js";
import type { Clock, Env } from "../env.js";
import type { Member } from "../member/member.js";
import type { PeerNetwork } from "../peers/peer-network.js";
import { founderUrls } from "./addresses.js";
import type { Callers } from "./callers.js";
import type { ClusterSize } from "./cluster-size.js";
import type { StatusExchange } from "./exchange.js";
import type { ForceHistory } from "./force-history.js";
import type { StepLog } from "./step-log.js";

export interface JoinParts {
  readonly env: Env;
  readonly config: MemberConfig;
  readonly join: JoinConfig;
  readonly exchange: StatusExchange;
  readonly size: ClusterSize;
  readonly steps: StepLog;
  readonly callers: Callers;
  readonly clusterName: string;
  readonly history: ForceHistory;
  /** It is random, so that a process tells its own responses from those of a copy. */
  readonly instance: string;
  /** The pause between two rounds of requests. */
  readonly intervalMs: number;
}

/** A member that has been assembled, with its connections. */
export interface RunningMember {
  readonly member: Member;
  readonly log: OpenedMember["log"];
  readonly firstPeers: OpenedMember["peers"];
  readonly peers: Pick<
    PeerNetwork,
    "connectedSince" | "expectVoters" | "ignore" | "requireOfCandidates" | "updatePeer"
  >;
}

/** A request arrives within this time. */
const travelMs = 200;

export function advertisedUrls({ config }: Pick<JoinParts, "config">): readonly string[] {
  return config.initialAdvertisePeerUrls.map(({ text }) => text);
}

/** If this is true, a cluster may be running whose members only `callers` knows. */
export function hasFewFounders({ join, size }: JoinParts): boolean {
  return founderUrls(join.target, size.value).length < size.value;
}

/** Every running member calls within this time, even if its last request went to a machine that was switched off. */
export function longListenMs({ exchange, intervalMs }: Pick<JoinParts, "exchange" | "intervalMs">): number {
  return exchange.timeoutMs + 2 * intervalMs;
}

/** How long a process listens for callers before it leads alone on its files. */
export function listenMs(parts: JoinParts): number {
  return hasFewFounders(parts) ? longListenMs(parts) : parts.intervalMs + travelMs;
}

export function sleep(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.setTimer(ms, resolve));
}
