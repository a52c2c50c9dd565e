/** What the parts of automatic membership share. */

import type { JoinConfig, MemberConfig } from "../config/member-config.js";
import type { Clock, Env } from "../env.js";
import type { Member } from "../member/member.js";
import type { PeerNetwork } from "../peers/peer-network.js";
import type { ClusterSize } from "./cluster-size.js";
import type { StatusExchange } from "./exchange.js";
import type { StepLog } from "./step-log.js";

export interface JoinParts {
  readonly env: Env;
  readonly config: MemberConfig;
  readonly join: JoinConfig;
  readonly exchange: StatusExchange;
  readonly size: ClusterSize;
  readonly steps: StepLog;
  /** The pause between two rounds of requests. */
  readonly intervalMs: number;
}

/** A member that has been assembled, with its connections. */
export interface RunningMember {
  readonly member: Member;
  readonly peers: Pick<PeerNetwork, "connectedSince">;
}

export function sleep(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.setTimer(ms, resolve));
}
