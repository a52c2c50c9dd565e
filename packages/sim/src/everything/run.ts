/**
 * A run with everything on. The members are whole programs with all their features, incidents come beside the usual
 * faults, and seven promises are checked:
 *
 * 1. There is one cluster, no acknowledged write is lost, and no wrong byte is served: site.ts, timeline.ts, canary.ts.
 * 2. A lock has one holder, and long-running calls of the SDK outlive every temporary fault: recipes.ts.
 * 3. Any time or revision that the store offers restores to the state that the cluster had then: backup-checker.ts.
 * 4. While `/readyz`, the backup lag or `doctor` say that all is well, it is: operator.ts, backup-checker.ts.
 * 5. When the faults end, the cluster becomes whole by itself or by the steps that `doctor` prints: operator.ts.
 * 6. A cluster without a fault of its own loses no member, write or availability to a neighbour: neighbour.ts.
 * 7. Voters without a fault lose no write and no availability to any fault of a replica: replica-incident.ts.
 */

import type { EtcdClient } from "@etcd-ts/client";
import type { Auditor } from "../auditor.js";
import type { AutoOperator } from "../auto-operator.js";
import { Caller } from "../client.js";
import type { Cluster, Node } from "../cluster.js";
import { describeFact, type Fact } from "../history.js";
import { Nemesis } from "../nemesis.js";
import type { SimOptions } from "../options.js";
import type { RaftAuditor } from "../raft-auditor.js";
import { SimRandom } from "../random.js";
import { type HealedRun, Recovery } from "../recovery.js";
import type { Replicas } from "../replicas.js";
import type { RunOptions, RunResult } from "../simulation.js";
import { Workload } from "../workload.js";
import type { World } from "../world.js";
import { settleBackups } from "./backup-operator.js";
import { canaryKey, canaryValue } from "./canary.js";
import { deadlines, type IncidentKind, isCovered, mayNeedOperator } from "./guarantees.js";
import { incidents } from "./incidents.js";
import { type Loader, programLoader } from "./loader.js";
import { Operator } from "./operator.js";
import { Recipes } from "./recipes.js";
import { type Scene, unlessEtcdError } from "./scene.js";
import { Site } from "./site.js";
import type { Timeline } from "./timeline.js";
import { copyVolume, type VolumeCopy } from "./volume-incidents.js";

const sampleMs = 250;
/** Between two copies of a volume. */
const copyMs = 10_000;
/** Between two inspections, on average. */
const inspectionMs = 10_000;
const runMsMax = 2_000_000;

export async function simulateEverything(options: SimOptions, runOptions: RunOptions): Promise<RunResult> {
  return new EverythingRun(options, runOptions, await programLoader()).run();
}

class EverythingRun implements HealedRun {
  readonly options: SimOptions;
  readonly world: World;
  readonly cluster: Cluster;
  readonly workload: Workload;
  readonly #site: Site;
  readonly #random: SimRandom;
  readonly #nemesis: Nemesis;
  readonly #operator: Operator;
  readonly #recipes: Recipes;
  readonly #caller: Caller;
  readonly #client: EtcdClient;
  readonly #copies: VolumeCopy[] = [];
  readonly #copiedAt = new Map<Node, number>();
  /** Where each call and watch began. Its responses are judged there. */
  readonly #origins = new Map<number, Timeline | undefined>();
  /** The incident under way. */
  #incident: Promise<void> | undefined;
  #isHealed = false;

  constructor(options: SimOptions, { log }: RunOptions, loader: Loader) {
    const site = new Site(options, { loader, log, iterationEnded: (node) => this.#nemesis.iterationEnded(node) });
    const random = new SimRandom(options.seed, "everything");
    this.options = options;
    this.world = site.world;
    this.cluster = site.cluster;
    this.#site = site;
    this.#random = random;
    const revision = (): number => site.timeline?.model.revision ?? 1;
    this.workload = new Workload(site.cluster, random.split("workload"), options, {
      observe: (fact) => this.#observe(fact),
      revision,
      compactRevision: () => this.auditor.model.compactRevision,
      watchNext: (id) => this.auditor.watch(id)?.next ?? 0,
      watchEnded: (id) => this.auditor.watch(id)?.ended ?? true,
      isAuthOn: () => site.timeline?.model.permissions.isOn ?? false,
      violation: (reason) => site.report(reason),
    });
    this.#nemesis = new Nemesis(site.cluster, random.split("nemesis"), options, {
      autoOperator: { operate: (own) => this.#beginIncident(own) },
      workload: this.workload,
      revision,
      note: (event) => site.note(event),
    });
    this.#operator = new Operator(site, random.split("operator"));
    this.#recipes = new Recipes(site, random.split("recipes"));
    this.#caller = new Caller(site.world, random.split("caller"), 0.3, this.workload.administrator);
    this.#client = site.tool().client({ nodes: () => site.members, isCut: () => false });
  }

  get auditor(): Auditor {
    return (this.#site.timeline as Timeline).auditor;
  }

  get raft(): RaftAuditor {
    return (this.#site.timeline as Timeline).raft;
  }

  get autoOperator(): AutoOperator | undefined {
    return this.#site.autoOperator;
  }

  get replicas(): Replicas {
    return this.#site.replicas;
  }

  get violation(): string | undefined {
    return this.#site.violation;
  }

  report(reason: string): void {
    this.#site.report(reason);
  }

  async run(): Promise<RunResult> {
    const { options, world, cluster } = this;
    const { timelines, backups } = this.#site;
    let isOver = false;
    void this.#supervised(this.#script()).then(() => {
      isOver = true;
      world.stop();
    });
    await world.runUntil(runMsMax);
    if (!isOver) this.report("the run does not end");
    if (this.violation === undefined)
      await new Recovery(this, new Caller(world, this.#random.split("liveness"), 0.3)).judge();
    for (const node of cluster.nodes) node.running?.incarnation.kill();
    return {
      ...{ options, violation: this.violation, steps: this.#nemesis.steps },
      ...{ traceHash: world.traceHash, virtualMs: world.now, events: world.eventCount },
      entries: this.#site.timeline?.model.index ?? 0,
      revision: this.#site.timeline?.model.revision ?? 0,
      responses: timelines.reduce((sum, { auditor }) => sum + auditor.responses, 0),
      counts: {
        cleanStops: this.#site.cleanStops,
        clusters: timelines.length,
        grants: this.#recipes.grants,
        restores: backups.restores,
        recoveries: this.#operator.recoveries,
        remedies: this.#operator.steps,
      },
    };
  }

  async #script(): Promise<void> {
    const site = this.#site;
    const random = this.#random.split("checks");
    site.cluster.start();
    this.workload.start();
    this.#nemesis.start();
    site.replicas.start();
    if (site.has("sdk")) this.#recipes.start();
    this.#sample();

    void this.#supervised(this.#keepInspecting(random));
    await site.sleep(this.options.seconds * 1000);
    this.#isHealed = true;
    await this.#incident;
    site.note("heal");
    this.#nemesis.heal();
    this.workload.calm();
    site.replicas.calm();
    site.bucket.fault = undefined;
    await this.#operator.makeWhole({ mayHelp: false });
    if (site.has("sdk")) await this.#recipes.judge();
    if (site.has("backup")) await settleBackups(site, () => this.#operator.diagnose());
    await this.#inspect(random);
  }

  #sample(): void {
    this.world.schedule(sampleMs, () => this.#sample());
    this.#site.backups.sample();
    this.#site.canary.probe(this.#caller);
    this.#operator.sample();
    if (this.options.incidents?.includes("old-copy") === true) this.#copyVolumes();
  }

  #copyVolumes(): void {
    for (const node of this.cluster.serving) {
      const isDue = this.world.now >= (this.#copiedAt.get(node) ?? -copyMs) + copyMs;
      const copy = isDue ? copyVolume(this.#site, node) : undefined;
      if (copy === undefined) continue;
      this.#copies.push(copy);
      this.#copiedAt.set(node, this.world.now);
    }
  }

  async #keepInspecting(random: SimRandom): Promise<void> {
    for (;;) {
      await this.#site.sleep(random.exponential(inspectionMs));
      if (this.#isHealed) return;
      await this.#inspect(random);
    }
  }

  async #inspect(random: SimRandom): Promise<void> {
    const site = this.#site;
    if (site.present.length > 0) await this.#operator.diagnose();
    if (site.has("backup")) await site.backups.checkOffers(random);
  }

  /** Returns its name. One happens at a time. */
  #beginIncident(random: SimRandom): string | undefined {
    const site = this.#site;
    const covered = this.options.incidents?.filter((kind) => isCovered(kind, site.situation)) ?? [];
    if (this.#incident !== undefined || this.#isHealed || covered.length === 0) return undefined;
    // Those that are always covered would crowd out the others.
    const fresh = covered.filter((kind) => !this.#nemesis.steps.some(({ text }) => text === kind));
    if (fresh.length === 0 && random.chance(0.5)) return undefined;
    const kind = random.pick(fresh.length > 0 ? fresh : covered);
    this.#incident = this.#supervised(this.#play(kind, random)).then(() => {
      this.#incident = undefined;
    });
    return kind;
  }

  async #play(kind: IncidentKind, random: SimRandom): Promise<void> {
    const site = this.#site;
    let isSuspended = false;
    const suspend = (): void => {
      isSuspended = true;
      this.#nemesis.suspend();
    };
    const calm = async (): Promise<boolean> => {
      suspend();
      await this.#operator.makeWhole({ mayHelp: false });
      await this.#writeCanary();
      // Pauses and stalls that have begun go on.
      await site.until(deadlines.wholeMs, () => site.processes.every(({ incarnation }) => !incarnation.isHeldUp));
      await site.sleep(2 * this.options.electionMs);
      return isCovered(kind, site.situation);
    };
    const resume = (): void => this.#nemesis.resume();
    const helpers = { operator: this.#operator, recipes: this.#recipes, caller: this.#caller, client: this.#client };
    const scene: Scene = { site, random, ...helpers, copies: this.#copies, calm, suspend, resume };
    await incidents[kind](scene);
    if (!isSuspended) return;
    await this.#operator.makeWhole({ mayHelp: mayNeedOperator(kind) });
    site.toleratesRefusal = false;
    resume();
  }

  /** A new value also replaces a wrong one that a backup has brought back. */
  async #writeCanary(): Promise<void> {
    await this.#client.kv.put(canaryKey, canaryValue).catch(unlessEtcdError);
  }

  #observe(fact: Fact): void {
    this.#site.say(() => describeFact(fact));
    if (fact.kind === "invoke" || fact.kind === "watch") this.#origins.set(fact.id, this.#site.timeline);
    if (fact.kind !== "commit") this.#origins.get(fact.id)?.observe(fact);
  }

  #supervised(task: Promise<void>): Promise<void> {
    return task.catch((error: unknown) =>
      this.report(`a tool or a checker failed: ${error instanceof Error ? error.stack : error}`),
    );
  }
}
