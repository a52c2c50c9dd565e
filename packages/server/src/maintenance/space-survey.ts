/**
 * Keeps the metrics of the largest prefixes up to date: reads the database again and again, as long as it changes, in
 * steps so short and so far apart that clients do not notice.
 */

import { bytesFromLatin1 } from "@etcd-ts/api";
import type { Mvcc, PrefixUsage, SlicedRead } from "@etcd-ts/store";
import type { Clock, Timer } from "../env.js";
import { LabelledNumbers } from "../metrics/labelled.js";
import type { MemberMetrics } from "../metrics/member-metrics.js";
import { keyText } from "../observability/telemetry/shown-request.js";
import { backgroundPauseMs } from "../scheduler/background-pause.js";
import { isDamage } from "../storage/checksums/damage.js";

export interface SurveyedMember {
  readonly clock: Clock;
  readonly mvcc: Pick<Mvcc, "counts" | "currentRevision" | "startPrefixUsage">;
  readonly metrics: Pick<MemberMetrics, "prefixes">;
}

/** Parts of a key that make a prefix: enough for Kubernetes' `/registry/pods/`. */
const depth = 2;
/** One step covers 250 rows, which takes less than a millisecond. */
const stepUnits = 4000;
/** The least pauses after a step and after a survey. */
const pauseMsMin = 20;
const restMsMin = 10_000;

export class SpaceSurvey {
  readonly #member: SurveyedMember;
  readonly #prefixesMax: number;
  #timer: Timer | undefined;
  #read: SlicedRead<readonly PrefixUsage[]> | undefined;
  #beganMs = 0;
  /** Identifies the state of the store when the last survey began. */
  #measured = "";

  /** The metrics show at most `prefixesMax` prefixes. */
  constructor(member: SurveyedMember, prefixesMax: number) {
    this.#member = member;
    this.#prefixesMax = prefixesMax;
  }

  start(): void {
    this.#step();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#read?.cancel();
  }

  #step(): void {
    const { clock, mvcc } = this.#member;
    if (this.#read === undefined) {
      const state = `${mvcc.currentRevision()} ${mvcc.counts.compactedRows}`;
      if (state === this.#measured) return this.#after(restMsMin);
      this.#measured = state;
      this.#beganMs = clock.now();
      this.#read = mvcc.startPrefixUsage(depth);
    }
    const startedAt = clock.now();
    let usages: readonly PrefixUsage[] | undefined;
    try {
      usages = this.#read.step(stepUnits);
    } catch (error) {
      // The member is quarantined now; the metrics keep their last values.
      if (!isDamage(error)) throw error;
      this.#read = undefined;
      return this.#after(restMsMin);
    }
    const endedAt = clock.now();
    if (usages === undefined) return this.#after(Math.max(pauseMsMin, backgroundPauseMs("step", endedAt - startedAt)));
    this.#read = undefined;
    this.#report(usages);
    this.#after(Math.max(restMsMin, backgroundPauseMs("pass", endedAt - this.#beganMs)));
  }

  #after(delayMs: number): void {
    this.#timer = this.#member.clock.setTimer(delayMs, () => this.#step());
  }

  #report(usages: readonly PrefixUsage[]): void {
    const { clock, metrics } = this.#member;
    const bytes = new LabelledNumbers();
    const keys = new LabelledNumbers();
    for (const { prefix, ...usage } of usages.slice(0, this.#prefixesMax)) {
      const name = keyText(bytesFromLatin1(prefix));
      bytes.with(name, "live").value = usage.liveBytes;
      bytes.with(name, "history").value = usage.historyBytes;
      keys.with(name).value = usage.keys;
    }
    metrics.prefixes = { bytes, keys, measuredSeconds: Math.floor(clock.wallTime() / 1000) };
  }
}
