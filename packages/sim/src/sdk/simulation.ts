/**
 * One run of the SDK's recipes against a simulated cluster. The seed decides everything, including the kind of run:
 *
 * - `followers`, `minority`: one member at a time fails, never the leader in the first kind. No lease and no read may be lost.
 * - `severe`: also paused and partitioned clients, outages, revoked leases, deleted keys and restores.
 *
 * In all of them the checkers must hold, no program may end, and every program must make progress once the faults are over.
 */

import type { Held } from "@etcd-ts/client";
import { SimRandom } from "../random.js";
import { World } from "../world.js";
import { checkFences, checkFollowed, checkGrants, describeRange, type Grant } from "./checkers.js";
import { minorityFaults, severeFaults } from "./faults.js";
import { dataPrefix, hostPrefix, programs } from "./programs.js";
import { type ClientProcess, Stage } from "./stage.js";

export type SdkRunKind = "followers" | "minority" | "severe";

export interface SdkRunResult {
  readonly kind: SdkRunKind;
  /** The first property that did not hold; undefined when all did. */
  readonly violation: string | undefined;
  readonly faults: readonly string[];
  readonly grants: number;
  readonly followedStates: number;
  readonly traceHash: number;
}

const kinds: readonly SdkRunKind[] = ["severe", "followers", "severe", "minority", "severe"];
const roles = [
  "locker",
  "locker",
  "locker",
  "candidate",
  "candidate",
  "candidate",
  "announcer",
  "follower",
  "follower",
  "writer",
] as const;
/** Virtual time in which every contender must have held once after the last fault. */
const recoveryMs = 90_000;
const runMsMax = 1_000_000;

export function simulateSdk(seed: number, faultCount = 6): Promise<SdkRunResult> {
  return new SdkRun(seed).run(faultCount);
}

interface Holder {
  readonly client: ClientProcess;
  readonly grant: Grant;
  readonly held: Held;
}

class SdkRun {
  readonly #kind: SdkRunKind;
  readonly #random: SimRandom;
  readonly #world: World;
  readonly #stage: Stage;
  readonly #faults: string[] = [];
  readonly #holders: Holder[] = [];
  readonly #tampered: Set<string> = new Set();
  readonly #followed: Map<string, string[]> = new Map();
  #violation: string | undefined;

  constructor(seed: number) {
    this.#kind = kinds[seed % kinds.length] ?? "severe";
    this.#random = new SimRandom(seed, "sdk");
    this.#world = new World({ livelocked: (reason) => this.#report(reason) });
    this.#stage = new Stage(this.#world, seed, this.#random.split("stage"), (reason) => this.#report(reason));
  }

  async run(faultCount: number): Promise<SdkRunResult> {
    let isComplete = false;
    this.#script(faultCount).then(
      () => {
        isComplete = true;
        this.#world.stop();
      },
      (error: unknown) => this.#report(`the operator failed: ${error instanceof Error ? error.stack : error}`),
    );
    await this.#world.runUntil(runMsMax);
    if (!isComplete) this.#report("the run did not finish");
    this.#stage.close();
    return {
      kind: this.#kind,
      violation: this.#violation,
      faults: this.#faults,
      grants: this.#holders.length,
      followedStates: [...this.#followed.values()].flat().length,
      traceHash: this.#world.traceHash,
    };
  }

  async #script(faultCount: number): Promise<void> {
    const stage = this.#stage;
    const random = this.#random.split("faults");
    stage.cluster.start();
    await stage.record();
    for (const [i, role] of roles.entries()) this.#startProgram(role, `${role}-${i}`);
    const faults = Object.entries(this.#kind === "severe" ? { ...minorityFaults, ...severeFaults } : minorityFaults);
    const victim = () => {
      const { nodes, leader } = stage.cluster;
      return random.pick(this.#kind === "followers" ? nodes.filter((node) => node !== leader) : nodes);
    };
    for (let i = 0; i < faultCount; i++) {
      // Only in severe runs may a member fail before the last one has recovered.
      await stage.sleep(this.#kind === "severe" ? random.exponential(1500) : 4000);
      const [name, fault] = random.pick(faults);
      this.#faults.push(`${Math.round(this.#world.now)} ms: ${name}`);
      await fault({ stage, random, victim, tampered: (key) => this.#tampered.add(key) });
    }
    await this.#awaitProgress();
    await this.#judge();
  }

  #startProgram(role: (typeof roles)[number], name: string): void {
    const client = this.#stage.addClient(name);
    const seen: string[] = [];
    if (role === "follower") this.#followed.set(name, seen);
    programs[role]({
      name,
      etcd: client.etcd,
      random: this.#random.split(name),
      // A lease can be renewed only through a leader, so it must outlast an election.
      ttl: this.#kind === "minority" ? 10 : 3,
      granted: (queue, key, held) =>
        this.#granted({ client, held, grant: { queue, key, revision: held.revision, applied: this.#stage.applied() } }),
      followed: (state) => seen.push(state),
      suffered: (what) => {
        if (this.#kind !== "severe") this.#report(`${name}, with a healthy majority: ${what}`);
      },
    }).catch((error: unknown) => this.#report(`${name} ended: ${error instanceof Error ? error.stack : error}`));
  }

  /** Unless an operator interfered, the holder before must know by now that it no longer holds. */
  #granted(holder: Holder): void {
    const { queue, key, applied } = holder.grant;
    const rival = this.#holders.findLast(({ grant }) => grant.queue === queue);
    this.#holders.push(holder);
    // Asking a paused process would run its code.
    if (rival === undefined || rival.client.process.paused || rival.grant.applied.length < applied.length) return;
    if (this.#tampered.has(key) || this.#tampered.has(rival.grant.key)) return;
    if (holder.held.isHeld() && rival.held.isHeld())
      this.#report(`${rival.grant.key} and ${key} both believe that they hold`);
  }

  async #awaitProgress(): Promise<void> {
    const [from, deadline] = [this.#holders.length, this.#world.now + recoveryMs];
    const contenders = this.#stage.clients.filter(({ name }) => /^(locker|candidate)/.test(name));
    for (;;) {
      const starved = contenders.find(
        (client) => !this.#holders.slice(from).some((holder) => holder.client === client),
      );
      if (starved === undefined) return;
      if (this.#world.now > deadline) return this.#report(`${starved.name} did not hold again after the faults`);
      await this.#stage.sleep(500);
    }
  }

  async #judge(): Promise<void> {
    const stage = this.#stage;
    for (const { name, process } of stage.clients) if (!/^(follower|announcer)/.test(name)) process.kill();
    // Longer than any pause of a client.
    await stage.sleep(10_000);
    const final = stage.timeline[await stage.record()] ?? new Map();
    const grants = this.#holders.map(({ grant }) => grant);
    this.#report(checkGrants(stage.timelines, grants) ?? checkFences(stage.timelines, grants));
    for (const [name, seen] of this.#followed) {
      this.#report(checkFollowed(stage.timelines, dataPrefix, seen));
      if (seen.at(-1) !== describeRange(final, dataPrefix)) this.#report(`${name} does not show the final state`);
    }
    for (const { name } of stage.clients.filter((client) => client.name.startsWith("announcer"))) {
      const versions = new Set(stage.timeline.flatMap((state) => state.get(hostPrefix + name)?.createRevision ?? []));
      if (!final.has(hostPrefix + name)) this.#report(`${name} is not announced`);
      if (this.#kind !== "severe" && versions.size > 1) this.#report(`${name} lost its key, with a healthy majority`);
    }
  }

  #report(reason: string | undefined): void {
    if (reason === undefined || this.#violation !== undefined) return;
    this.#violation = `at ${this.#world.now.toFixed(1)} ms: ${reason}`;
    this.#world.stop();
  }
}
