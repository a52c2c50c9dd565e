/** What a running member does for `etcdctl recover`. The caller has checked who asks. See docs/internals/recovery.md. */

import {
  labelOf,
  type MemberView,
  planRecovery,
  type RecoveryFacts,
  type RecoveryPlan,
  type RecoveryRequest,
  type RecoveryResponse,
  type RecoverySurvey,
  viewsIn,
} from "@etcd-ts/api";
import { fullSurvey } from "../cluster-report/survey.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env, Timer } from "../env.js";
import type { Member } from "../member/member.js";
import { promoteMember } from "../member/promotion.js";
import { jumpFrom } from "../storage/revision-jump.js";
import { removePlan, type StoredPlan, writePlan } from "./stored-plan.js";

export interface RecoveryPorts {
  /** Reads the backup store, within a time limit. Absent without a store. */
  readonly backups?: (() => Promise<RecoveryFacts["backups"]>) | undefined;
  /** Gives the views of all members. By default they are asked at their peer ports. */
  readonly report?: () => Promise<RecoveryFacts["report"]>;
}

type Apply = Extract<RecoveryRequest, { action: "apply" }>;

export class RecoveryService {
  readonly #env: Pick<Env, "clock" | "disk" | "logger">;
  readonly #config: MemberConfig;
  readonly #member: Member;
  readonly #ports: RecoveryPorts;
  readonly #report: () => Promise<RecoveryFacts["report"]>;
  /** A request to apply is being checked, or has been accepted. */
  #isApplying = false;

  constructor(env: Env, config: MemberConfig, member: Member, ports: RecoveryPorts = {}) {
    this.#env = env;
    this.#config = config;
    this.#member = member;
    this.#ports = ports;
    this.#report = ports.report ?? fullSurvey(member, env.network);
  }

  /** After the response `accepted`, the caller must close the member and open it again. */
  async handle(request: RecoveryRequest): Promise<RecoveryResponse> {
    if (this.#isApplying) return unavailable("a recovery is under way on this member");
    if (request.action === "survey") return this.#survey();
    if (request.action === "promote") return this.#promote();
    this.#isApplying = true;
    let response: RecoveryResponse | undefined;
    try {
      response = await this.#apply(request);
      return response;
    } finally {
      this.#isApplying = response?.kind === "accepted";
    }
  }

  async #survey(): Promise<RecoverySurvey> {
    const { lessor, membership, leader } = this.#member;
    let backupError: string | undefined;
    const backups = await (leader === 0n ? this.#ports.backups?.() : undefined)?.catch((error: unknown) => {
      backupError = error instanceof Error ? error.message : String(error);
      return undefined;
    });
    const facts = { report: await this.#report(), learnersMax: this.#config.maxLearners, backups };
    return { kind: "survey", ...facts, leaseCount: lessor.count, backupError, last: membership.lastRecovery };
  }

  async #apply(request: Apply): Promise<RecoveryResponse> {
    const { disk, logger } = this.#env;
    const ownId = String(this.#member.memberId);
    if (request.source !== ownId) return unavailable("another member than the source responds at this address");
    const survey = await this.#survey();
    const plan = planRecovery(survey, request.lost);
    if (plan.kind === "refused") return plan;
    if (plan.source.id !== ownId) return unavailable(`${labelOf(plan.source)} has a better log than this member`);
    const stored = this.#toStore(survey, plan, request);
    if (stored === undefined) return unavailable("this member's state has changed while it asked the others");
    const memberDirectory = `${this.#config.dataDir}/member`;
    try {
      await writePlan(disk, memberDirectory, stored);
    } catch (error) {
      // The file may have its name already, and would act at the next start.
      await Promise.allSettled([removePlan(disk, memberDirectory)]);
      return { kind: "failed", code: "invalid", reason: `the source cannot store the plan: ${String(error)}` };
    }
    const fields = { lost: plan.lost.map(labelOf), removed: plan.dropped.map(labelOf), kept: plan.kept.map(labelOf) };
    logger.log("warn", "accepted a recovery plan; this member closes, and opens again as the only voter", fields);
    return { kind: "accepted", revision: stored.revision };
  }

  /** Undefined if this member's own part of the survey is out of date. */
  #toStore({ report, backups }: RecoveryFacts, plan: RecoveryPlan, { timeMs }: Apply): StoredPlan | undefined {
    const member = this.#member;
    const [log, surveyed] = [member.logView, plan.source.probe.view?.log];
    if (log === undefined || surveyed === undefined || member.quarantine.isActive) return undefined;
    const { lastIndex, lastTerm, leaderlessTimeouts } = log;
    if (leaderlessTimeouts < surveyed.leaderlessTimeouts || lastIndex !== surveyed.lastIndex) return undefined;
    const views = viewsIn(report);
    // Each entry that is not applied yet may make a revision.
    const revisions = views.map((each) => (each.revision ?? 0) + Math.max(0, endOf(each) - each.appliedIndex));
    const highest = {
      index: Math.max(...views.map(endOf)),
      term: Math.max(...views.map(({ term }) => term)),
      revision: Math.max(...revisions, backups?.revision ?? 0),
    };
    return {
      ...{ clusterId: String(member.clusterId), source: plan.source.id, lastIndex, lastTerm },
      kept: plan.kept.map(({ id }) => id),
      ...jumpFrom(highest, [this.#env.clock.wallTime(), timeMs]),
    };
  }

  async #promote(): Promise<RecoveryResponse> {
    const { membership, leader } = this.#member;
    if (leader === 0n) return unavailable("this member has no leader");
    for (const id of membership.demotedIds()) {
      if (!(await this.#tryToPromote(id))) continue;
      if (membership.demotedIds().length === 0) await this.#handOverToJoin();
      break;
    }
    return { kind: "promoted", waiting: membership.demotedIds().map(String) };
  }

  async #tryToPromote(id: bigint): Promise<boolean> {
    const member = this.#member;
    let cancel = (): void => {};
    let timer: Timer | undefined;
    const isPromoted = await new Promise<boolean>((resolve) => {
      timer = member.clock.setTimer(member.requestTimeoutMs, () => resolve(false));
      cancel = promoteMember(member, { id, token: undefined }, this.#config, (result) => resolve("members" in result));
    });
    timer?.cancel();
    if (!isPromoted) cancel();
    return isPromoted;
  }

  /** Only a leader with `--join` adds the missing members, and a replica that was the source does not have that flag. */
  async #handOverToJoin(): Promise<void> {
    const member = this.#member;
    if (!member.isLeader || member.autoMembership !== undefined) return;
    const { members } = await this.#report();
    const successor = members.find(({ isLearner, probe }) => !isLearner && probe.view?.autoMembership !== undefined);
    if (successor !== undefined) await new Promise((done) => member.moveLeader(BigInt(successor.id), done));
  }
}

function endOf(view: MemberView): number {
  return Math.max(view.committedIndex, view.log?.lastIndex ?? 0);
}

function unavailable(reason: string): RecoveryResponse {
  return { kind: "failed", code: "unavailable", reason };
}
