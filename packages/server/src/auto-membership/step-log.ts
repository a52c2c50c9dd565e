/** Logs and counts the automatic steps of this member, and keeps the latest for the cluster report. */

import type { MembershipStep, MembershipStepKind } from "@etcd-ts/api";
import type { Env, LogFields } from "../env.js";
import type { LabelledNumbers } from "../metrics/labelled.js";
import { hexId } from "../peers/identity.js";

const keptMax = 32;

const messages: Readonly<Record<MembershipStepKind, string>> = {
  found: "founded the cluster",
  join: "joined the cluster as a learner",
  "set-aside": "set the files of the former member aside",
  "add-learner": "added a learner",
  promote: "promoted a learner",
  "remove-replaced": "removed the old identity of a member",
  "remove-dead": "removed a dead member",
  "remove-surplus": "removed a member to reach the cluster size",
  "remove-learner": "removed a learner",
};

export class StepLog {
  readonly #env: Pick<Env, "clock" | "logger">;
  readonly #counts: LabelledNumbers;
  #recent: readonly MembershipStep[] = [];

  constructor(env: Pick<Env, "clock" | "logger">, counts: LabelledNumbers) {
    this.#env = env;
    this.#counts = counts;
    // A series that begins at 0 lets `increase()` see the first step.
    for (const step of Object.keys(messages)) counts.with(step);
  }

  /** Returns the recent steps, oldest first. */
  get recent(): readonly MembershipStep[] {
    return this.#recent;
  }

  record(
    step: MembershipStepKind,
    { id, name }: { readonly id: bigint; readonly name: string },
    more?: LogFields,
  ): void {
    const { clock, logger } = this.#env;
    logger.log("info", `automatic membership: ${messages[step]}`, { step, "member-id": hexId(id), name, ...more });
    this.#counts.with(step).value++;
    const entry = { time: Math.floor(clock.wallTime()), step, memberId: String(id), name };
    this.#recent = [...this.#recent, entry].slice(-keptMax);
  }
}
