/** The course of `etcdctl recover`. The members hold all its state, so the same command resumes it at any point. */

import { setTimeout as delay } from "node:timers/promises";
import {
  isNamedBy,
  labelOf,
  planRecovery,
  type RecoveryPlan,
  type RecoveryRefusal,
  type RecoveryRequest,
  type RecoveryResponse,
  type RecoverySurvey,
} from "@etcd-ts/api";
import { badArguments, ExitCode, ExitError } from "@etcd-ts/cli";
import type { Connected, Context } from "../context.js";
import { callRoute } from "./route.js";
import { type Surveyed, type SurveyedCluster, surveyForRecovery } from "./survey.js";
import {
  applyAdvice,
  avoidableLoss,
  planText,
  resultText,
  silenceText,
  toleranceText,
  unconfirmedStops,
} from "./texts.js";

export interface RecoveryOptions {
  readonly lost: readonly string[] | undefined;
  /** The members that the operator knows to be stopped, although something responds at their peer URLs. */
  readonly stopped?: readonly string[];
  readonly applies: boolean;
}

/** By default a refusal that comes too soon ends after 10 s, or after 20 s with a backup store. */
const tooSoonMsMax = 45_000;
/** The source loads its keys, and then each survivor gets a copy of its database. */
const stepMsMax = 600_000;
const pollMs = 250;
const resurveyMs = 1000;
const again = "run the same command again to finish the recovery";

export class Recovery {
  readonly #io: Context["io"];
  readonly #connected: Connected;

  constructor(io: Context["io"], connected: Connected) {
    this.#io = io;
    this.#connected = connected;
  }

  async run({ lost, stopped = [], applies }: RecoveryOptions): Promise<void> {
    const { endpoint, survey, plan, peerPorts } = await this.#plan(lost);
    if (plan.kind === "refused") {
      if (plan.code !== "quorum" || !isResumed(survey, lost)) throw new ExitError(ExitCode.error, plan.reason);
      if (applies) return this.#finish({ endpoint, survey });
      const waiting = waitingIn(survey).map(labelOf).join(", ");
      const rest =
        waiting && `These members were voters, and wait to be promoted: ${waiting}. To do that, add --apply.\n`;
      const voterCount = survey.report.members.filter(({ isLearner }) => !isLearner).length;
      return this.#io.out(`The cluster has been recovered.\n${rest}${toleranceText(voterCount)}\n`);
    }
    this.#io.out(planText(plan, survey));
    const refusal = unconfirmedStops(peerPorts, stopped) ?? avoidableLoss(plan);
    if (refusal !== undefined) throw new ExitError(ExitCode.error, refusal);
    if (!applies) return this.#io.out(applyAdvice(plan, survey, stopped));
    if (lost === undefined) throw badArguments("--apply needs --lost, with the names or IDs of the lost members");
    const revision = await this.#apply(endpoint, plan, lost);
    const source = labelOf(plan.source);
    this.#io.out(`\n${source} has accepted the plan, and opens its data again.\n`);
    const recovered = await this.#poll(
      { endpoint, survey },
      { action: "survey" },
      `${source} does not serve yet`,
      (response) => (response.kind === "survey" && response.report.servedBy === plan.source.id ? response : undefined),
    );
    if (recovered.last?.revision !== revision) {
      throw new ExitError(ExitCode.error, `${source} has discarded the plan, because it has had a leader again`);
    }
    this.#io.out(`${source} leads, and serves clients.\n`);
    await this.#finish({ endpoint, survey: recovered });
  }

  async #plan(
    lost: RecoveryOptions["lost"],
  ): Promise<SurveyedCluster & { readonly plan: RecoveryPlan | RecoveryRefusal }> {
    const deadline = performance.now() + tooSoonMsMax;
    for (let shown = ""; ; await delay(resurveyMs)) {
      const surveyed = await surveyForRecovery(this.#connected);
      const plan = planRecovery(surveyed.survey, lost);
      if (plan.kind === "plan" || plan.code !== "too-soon" || performance.now() > deadline)
        return { ...surveyed, plan };
      if (plan.reason !== shown) this.#io.error(`Waiting, because ${plan.reason}.\n`);
      shown = plan.reason;
    }
  }

  /** Resolves with the revision at which the cluster will go on. */
  async #apply(endpoint: string, { source }: RecoveryPlan, lost: readonly string[]): Promise<number> {
    const request = { action: "apply", source: source.id, lost, timeMs: Date.now() } as const;
    const response = await callRoute(endpoint, request, this.#connected);
    if (response.kind === "accepted") return response.revision;
    const reason = `${labelOf(source)} has not confirmed the plan: ${"reason" in response && response.reason}`;
    const isOpen = response.kind === "failed" && response.code === "unavailable";
    throw new ExitError(ExitCode.error, isOpen ? `${reason}; ${again}` : reason);
  }

  async #finish({ endpoint, survey }: Surveyed): Promise<void> {
    let waiting = waitingIn(survey);
    if (waiting.length > 0) {
      this.#io.out(
        `Waiting until these members have its data, and can vote again: ${waiting.map(labelOf).join(", ")}\n`,
      );
      await this.#poll(
        { endpoint, survey },
        { action: "promote" },
        "not all former voters have caught up",
        (response) => {
          if (response.kind !== "promoted") return undefined;
          const promoted = waiting.filter(({ id }) => !response.waiting.includes(id));
          for (const member of promoted) this.#io.out(`${labelOf(member)} is a voter again.\n`);
          waiting = waiting.filter((member) => !promoted.includes(member));
          return waiting.length === 0 ? response : undefined;
        },
      );
    }
    this.#io.out(resultText(survey));
  }

  async #poll<Result>(
    { endpoint, survey }: Surveyed,
    request: RecoveryRequest,
    unfinished: string,
    resultOf: (response: RecoveryResponse) => Result | undefined,
  ): Promise<Result> {
    let cause = "";
    // A member that opens a large database is silent too, so silence ends nothing.
    const silence = setTimeout(() => this.#io.error(silenceText(survey, cause)), this.#connected.timed.timeoutMs);
    try {
      for (const deadline = performance.now() + stepMsMax; ; await delay(pollMs)) {
        const response = await callRoute(endpoint, request, this.#connected);
        const result = resultOf(response);
        if (result !== undefined) return result;
        if (response.kind !== "failed") silence.refresh();
        cause = "reason" in response ? ` (${response.reason})` : "";
        const isDenied = response.kind === "failed" && response.code === "denied";
        if (isDenied || performance.now() >= deadline) {
          throw new ExitError(ExitCode.error, `${unfinished}${cause}; ${again}`);
        }
      }
    } finally {
      clearTimeout(silence);
    }
  }
}

/** Whether the command is a repetition of the last recovery, and not one for a new loss. */
function isResumed(survey: RecoverySurvey, lost: RecoveryOptions["lost"]): boolean {
  const { last, report } = survey;
  if (last === undefined) return false;
  const isWaiting = waitingIn(survey).length > 0;
  // With `--join`, a new member may have the name of a removed one by now.
  const isGone = (word: string): boolean => isWaiting || !report.members.some((each) => isNamedBy(word, each));
  return lost?.every((word) => last.removed.some((each) => isNamedBy(word, each)) && isGone(word)) ?? isWaiting;
}

function waitingIn({ report, last }: RecoverySurvey): RecoverySurvey["report"]["members"] {
  return report.members.filter(({ id, isLearner }) => isLearner && last?.demoted.includes(id) === true);
}
