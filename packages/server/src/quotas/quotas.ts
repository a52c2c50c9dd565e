/**
 * The quotas that a member enforces. They are checked before a request is proposed and never in apply, so members need
 * not agree on them and may overshoot a little. See docs/operations/quotas.md.
 */

import type { RequestOp } from "@etcd-ts/api/etcdserverpb";
import type { QuotaStatus } from "@etcd-ts/api/loadpb";
import type { Budget, Lessor, Mvcc, Task } from "@etcd-ts/store";
import type { Clock, Logger, Timer } from "../env.js";
import type { PlainStatus } from "../refusal.js";
import { sliceUnits } from "../scheduler/limits.js";
import { isDamage } from "../storage/checksums/damage.js";
import { growthTask } from "./growth.js";
import type { OpenCall } from "./open-call.js";
import { PrefixQuota } from "./prefix-quota.js";
import { PrefixUsage, type UsageStore } from "./prefix-usage.js";
import { RuleTable, type StoredRule } from "./rule-table.js";
import { UserLeases, UserQuota } from "./user-quota.js";
import { Violations } from "./violations.js";
import { WatchStreams } from "./watch-streams.js";

export interface QuotaMember {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly mvcc: UsageStore & Pick<Mvcc, "view">;
  readonly lessor: Pick<Lessor, "exists">;
}

/** Requests look for changed rules this often. */
const ruleCheckIntervalMs = 10;
/** Pauses of the background work: while counts are behind, while there are prefix rules, and without them. */
const pauseMs = { behind: 2, following: 100, idle: 1000 } as const;
/** What a write may spend on bringing the counts up to date, and as much again before it is refused. */
const recheckUnits = 1000;
/** A request that is checked in slices may do that this many times. */
const catchUpRoundsMax = 500;

export class Quotas {
  readonly watchStreams: WatchStreams = new WatchStreams();
  readonly #member: QuotaMember;
  readonly #table: RuleTable;
  readonly #usage: PrefixUsage;
  #rules = new Map<StoredRule, PrefixQuota | UserQuota | undefined>();
  #byPrefix = new Map<string, PrefixQuota[]>();
  #byUser = new Map<string, UserQuota[]>();
  #leases = new Map<string, UserLeases>();
  #nextCheckMs = 0;
  #timer: Timer | undefined;

  constructor(member: QuotaMember) {
    this.#member = member;
    this.#table = new RuleTable(member.mvcc);
    this.#usage = new PrefixUsage(member.mvcc, (prefix, key, size) => {
      for (const { reservations } of this.#byPrefix.get(prefix) ?? []) reservations.counted(key, size);
    });
  }

  start(): void {
    this.#work();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#usage.track([]);
  }

  /** Whether there is any rule. Every request asks. */
  isActive(nowMs: number): boolean {
    if (nowMs >= this.#nextCheckMs) {
      this.#nextCheckMs = nowMs + ruleCheckIntervalMs;
      this.#refresh();
    }
    return this.hasRules;
  }

  get hasRules(): boolean {
    return this.#rules.size > 0;
  }

  get limitsPrefixes(): boolean {
    return this.#byPrefix.size > 0;
  }

  get limitsUsers(): boolean {
    return this.#byUser.size > 0;
  }

  ofUser(user: string): readonly UserQuota[] {
    return this.#byUser.get(user) ?? [];
  }

  /** Why the write does not fit. If it does, its growth is reserved until the write is settled. */
  *admitWrite(call: OpenCall, op: RequestOp, budget: Budget): Task<PlainStatus | undefined> {
    const usage = this.#usage;
    const growths = yield* growthTask(op, usage, () => this.#member.mvcc.currentRevision(), budget);
    if (growths.size === 0) return undefined;
    // The counts must include other members' writes, and all of this member's that they include in part.
    const rounds = Number.isFinite(budget.left) ? catchUpRoundsMax : 0;
    for (let round = 0; !usage.follow(recheckUnits) && round < rounds; round++) yield;
    const checks = [...growths].flatMap(([prefix, growth]) =>
      (this.#byPrefix.get(prefix) ?? []).map((quota) => ({ quota, growth })),
    );
    for (const { quota, growth } of checks) {
      if (quota.excess(usage.of(quota.prefix), growth) === undefined) continue;
      quota.reservations.release(usage.follow(recheckUnits) && usage.of(quota.prefix).isCounted);
      const refusal = quota.refusal(usage.of(quota.prefix), growth);
      if (refusal !== undefined) return refusal;
    }
    for (const { quota, growth } of checks) quota.reservations.add(call, growth);
    return undefined;
  }

  /** Why the user may not make a request now. Otherwise the quotas that its response is to be charged to. */
  admitRequest(user: string, bytes: number, nowMs: number): PlainStatus | UserQuota[] {
    const within: UserQuota[] = [];
    for (const quota of this.ofUser(user)) {
      const detail = quota.rateExcess(nowMs);
      if (detail === undefined) within.push(quota);
      const refusal = detail === undefined ? undefined : quota.violations.add(detail);
      if (refusal !== undefined) return refusal;
    }
    for (const quota of within) quota.charge(1, bytes);
    return within;
  }

  limitsLeases(user: string): boolean {
    return this.#leases.has(user);
  }

  /** Why the user may not have this lease too. If it may, the lease counts from now on. */
  admitLease(user: string, id: bigint, call: OpenCall): PlainStatus | undefined {
    const leases = this.#leases.get(user);
    if (leases === undefined) return undefined;
    leases.prune(this.#member.clock.now());
    const refusal = this.#refusal(user, "leases", leases.count);
    if (refusal === undefined) leases.add(id, call);
    return refusal;
  }

  admitWatcher(user: string): PlainStatus | undefined {
    if (!this.isActive(this.#member.clock.now())) return undefined;
    return this.#refusal(user, "watchers", this.watchStreams.watchersOf(user));
  }

  /** The rules of the current revision, with counts that are as current as one slice of work makes them. */
  currentStatuses(): QuotaStatus[] {
    this.#refresh();
    this.#usage.step(sliceUnits);
    return this.statuses();
  }

  statuses(): QuotaStatus[] {
    return [...this.#rules].map(([stored, quota]) => {
      const used = quota instanceof PrefixQuota ? this.#usage.of(quota.prefix) : undefined;
      const user = quota instanceof UserQuota ? quota.rule.user : undefined;
      const leases = user === undefined ? undefined : this.#leases.get(user);
      leases?.prune(this.#member.clock.now());
      return {
        name: stored.name,
        rule: "rule" in stored ? JSON.stringify(stored.rule) : "",
        error: "error" in stored ? stored.error : "",
        keys: used?.keys ?? 0,
        bytes: used?.bytes ?? 0,
        counting: used?.isCounted === false,
        leases: leases?.count ?? 0,
        watchers: user === undefined ? 0 : this.watchStreams.watchersOf(user),
        violations: quota?.violations.count ?? 0,
        lastViolation: quota?.violations.last ?? "",
      };
    });
  }

  #refusal(user: string, what: "leases" | "watchers", count: number): PlainStatus | undefined {
    for (const quota of this.ofUser(user)) {
      const refusal = quota.refusal(what, count);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  #work(): void {
    let pause: number = pauseMs.idle;
    try {
      this.#refresh();
      const isCurrent = this.#usage.step(sliceUnits);
      for (const quotas of this.#byPrefix.values()) {
        for (const { reservations } of quotas) reservations.release(isCurrent);
      }
      if (this.limitsPrefixes) pause = isCurrent ? pauseMs.following : pauseMs.behind;
    } catch (error) {
      if (!isDamage(error)) throw error;
      // The member is quarantined. Counting starts over when it has a sound database.
      this.#usage.track([]);
      this.#usage.track([...this.#byPrefix.keys()]);
    }
    this.#timer = this.#member.clock.setTimer(pause, () => this.#work());
  }

  #refresh(): void {
    const stored = this.#table.changed();
    if (stored === undefined) return;
    const before = this.#rules;
    const leasesBefore = this.#leases;
    this.#rules = new Map(stored.map((each) => [each, before.has(each) ? before.get(each) : this.#quotaOf(each)]));
    // A deletion of all keys takes the rules with it, which nobody may have meant.
    const names = new Set(stored.map(({ name }) => name));
    const removed = [...before.keys()].map(({ name }) => name).filter((name) => !names.has(name));
    if (removed.length > 0) this.#member.logger.log("info", "quota rules were deleted", { quotas: removed });
    this.#byPrefix = new Map();
    this.#byUser = new Map();
    this.#leases = new Map();
    const exists = (id: bigint): boolean => this.#member.lessor.exists(id);
    for (const quota of this.#rules.values()) {
      if (quota instanceof PrefixQuota) append(this.#byPrefix, quota.prefix, quota);
      if (!(quota instanceof UserQuota)) continue;
      const { user, leases } = quota.rule;
      append(this.#byUser, user, quota);
      if (leases !== undefined) this.#leases.set(user, leasesBefore.get(user) ?? new UserLeases(exists));
    }
    this.#usage.track([...this.#byPrefix.keys()]);
    this.#usage.step(sliceUnits);
  }

  #quotaOf(stored: StoredRule): PrefixQuota | UserQuota | undefined {
    if ("error" in stored) {
      this.#member.logger.log("warn", "ignored an invalid quota rule", { quota: stored.name, error: stored.error });
      return undefined;
    }
    const { name, rule } = stored;
    const violations = new Violations(name, rule.reportOnly === true, this.#member);
    return "prefix" in rule
      ? new PrefixQuota(rule, violations)
      : new UserQuota(rule, violations, this.#member.clock.now());
  }
}

function append<Value>(lists: Map<string, Value[]>, key: string, value: Value): void {
  lists.set(key, [...(lists.get(key) ?? []), value]);
}
