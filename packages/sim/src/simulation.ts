/**
 * One run: a safety phase, in which anything of the run's faults may happen and nothing wrong may be seen, then a
 * liveness phase, in which all is healed and the cluster must come to rest, complete and equal on all members, in time.
 */

import { MemberMetrics } from "@etcd-ts/server/internal";
import { Auditor } from "./auditor.js";
import { AutoOperator } from "./auto-operator.js";
import { Caller } from "./client.js";
import { Cluster } from "./cluster.js";
import { simulateEverything } from "./everything/run.js";
import { describeFact, type Fact } from "./history.js";
import { runLastingFault } from "./lasting/phase.js";
import { isLinearizable, registersOf } from "./linearizability.js";
import { Nemesis, type Step } from "./nemesis.js";
import { type SimOptions, sparesVoters } from "./options.js";
import { RaftAuditor } from "./raft-auditor.js";
import { SimRandom } from "./random.js";
import { type HealedRun, Recovery } from "./recovery.js";
import { Replicas } from "./replicas.js";
import { Retriers } from "./sdk/retriers.js";
import { VoterProbe } from "./voter-probe.js";
import { Workload } from "./workload.js";
import { World } from "./world.js";

export interface RunResult {
  readonly options: SimOptions;
  /** The first property that did not hold; undefined when all did. */
  readonly violation: string | undefined;
  readonly traceHash: number;
  /** Virtual milliseconds. */
  readonly virtualMs: number;
  readonly events: number;
  readonly entries: number;
  readonly responses: number;
  readonly revision: number;
  /** Its faults and operations. */
  readonly steps: readonly Step[];
  /** What the clients saw of a lasting fault. */
  readonly summary?: string | undefined;
  /** What a run with everything on has checked. */
  readonly counts?: Readonly<
    Record<"cleanStops" | "clusters" | "grants" | "recoveries" | "remedies" | "restores", number>
  >;
}

export interface RunOptions {
  /** Lines about what happens. */
  readonly log?: (line: string) => void;
  /** Takes every fact, to be judged again. */
  readonly record?: (fact: Fact) => void;
  /** What all members count together; without it each has its own. */
  readonly metrics?: MemberMetrics;
}

const clockRateMax = 1.06;
/** The safety phase before a lasting fault. */
const preludeMs = 4000;

export async function simulate(options: SimOptions, runOptions: RunOptions = {}): Promise<RunResult> {
  if (options.everything === true) return simulateEverything(options, runOptions);
  const run = new Run(options, runOptions);
  await run.disturb();
  if (run.violation === undefined && options.mode !== undefined) await run.endure();
  if (run.violation === undefined) await run.recover();
  return run.result();
}

class Run implements HealedRun {
  readonly options: SimOptions;
  readonly world: World;
  readonly cluster: Cluster;
  readonly workload: Workload;
  readonly auditor: Auditor;
  readonly raft: RaftAuditor;
  readonly autoOperator: AutoOperator | undefined;
  readonly replicas: Replicas;
  readonly #probe: VoterProbe;
  readonly #nemesis: Nemesis;
  readonly #retriers: Retriers;
  readonly #random: SimRandom;
  readonly #runOptions: RunOptions;
  /** For the search at the end. */
  readonly #calls: Fact[] = [];
  #violation: string | undefined;
  #summary: string | undefined;

  constructor(options: SimOptions, runOptions: RunOptions) {
    this.options = options;
    this.#runOptions = runOptions;
    this.#random = new SimRandom(options.seed, "run");
    const violation = (reason: string): void => this.report(reason);
    const observe = (fact: Fact): void => this.#observe(fact);
    this.world = new World({ livelocked: violation });
    const auditor = new Auditor({ clockRateMax, violation });
    this.auditor = auditor;
    this.raft = new RaftAuditor(options.members, {
      committed: ({ index, term, data, type }) =>
        observe({ kind: "commit", index, term, data: type === 0 ? data : undefined, at: this.world.now }),
      revisionAt: (index) => auditor.model.revisionAt(index),
      violation,
    });
    this.cluster = new Cluster(this.world, this.#random.split("cluster"), options, {
      metrics: () => runOptions.metrics ?? new MemberMetrics({ extensive: false }),
      violation,
      iterationEnded: (node, running) => {
        this.autoOperator?.observe(node);
        this.raft.iterationEnded(node, running);
        this.#nemesis.iterationEnded(node);
      },
      log: (node, level, message, fields) =>
        this.#say(() => `${node.name} ${level} ${message} ${fields === undefined ? "" : JSON.stringify(fields)}`),
    });
    this.workload = new Workload(this.cluster, this.#random.split("workload"), options, {
      observe,
      revision: () => auditor.model.revision,
      compactRevision: () => auditor.model.compactRevision,
      watchNext: (id) => auditor.watch(id)?.next ?? 0,
      watchEnded: (id) => auditor.watch(id)?.ended ?? true,
      isAuthOn: () => auditor.model.permissions.isOn,
      violation,
    });
    this.#retriers = new Retriers(this.cluster, new SimRandom(options.seed, "retriers"), options, {
      model: auditor.model,
      violation,
    });
    const note = (event: string): void => this.#say(() => `-- ${event}`);
    const own = new SimRandom(options.seed, "replicas");
    const caller = new Caller(this.world, own, 0.3, this.workload.administrator);
    this.replicas = new Replicas(this.cluster, own, options, { note, violation });
    this.#probe = new VoterProbe(this.cluster, options, { caller, violation });
    this.autoOperator = options.join && new AutoOperator(this.cluster, options, { violation });
    this.#nemesis = new Nemesis(this.cluster, this.#random.split("nemesis"), options, {
      autoOperator: this.autoOperator,
      workload: this.workload,
      revision: () => auditor.model.revision,
      note,
      report: (violation) => this.report(violation),
    });
  }

  get violation(): string | undefined {
    return this.#violation;
  }

  /** The safety phase. */
  async disturb(): Promise<void> {
    if (this.options.restored === true) this.raft.beginRestored();
    this.cluster.start();
    this.workload.start();
    this.#retriers.start();
    this.#nemesis.start();
    if (sparesVoters(this.options)) this.#probe.start([...this.cluster.nodes]);
    this.replicas.start();
    await this.world.runUntil(this.options.mode === undefined ? this.options.seconds * 1000 : preludeMs);
  }

  /** The phase with a lasting fault. The auditors go on checking the ordinary clients. */
  async endure(): Promise<void> {
    this.#nemesis.heal();
    this.#summary = await runLastingFault(this, this.#random.split("lasting"), (event) =>
      this.#say(() => `-- ${event}`),
    );
  }

  /** The liveness phase, and what can be told only when all is over. */
  async recover(): Promise<void> {
    this.#say(() => "-- heal");
    this.#nemesis.heal();
    this.workload.calm();
    this.#retriers.stop();
    this.replicas.calm();
    this.#probe.stop();
    await new Recovery(this, new Caller(this.world, this.#random.split("liveness"), 0.3)).judge();
    for (const node of this.cluster.nodes) node.running?.incarnation.kill();
    if (this.violation !== undefined) return;
    if (registersOf(this.#calls).some((register) => isLinearizable(register) === "no")) {
      this.report("no order of the calls on a key explains their responses");
    }
  }

  result(): RunResult {
    return {
      options: this.options,
      violation: this.violation,
      traceHash: this.world.traceHash,
      virtualMs: this.world.now,
      events: this.world.eventCount,
      entries: this.auditor.model.index,
      responses: this.auditor.responses,
      revision: this.auditor.model.revision,
      steps: this.#nemesis.steps,
      summary: this.#summary,
    };
  }

  /** Ends the run with its first violation. */
  report(reason: string): void {
    if (this.#violation !== undefined) return;
    this.#violation = `at ${this.world.now.toFixed(1)} ms: ${reason}`;
    this.world.stop();
  }

  #observe(fact: Fact): void {
    this.#runOptions.record?.(fact);
    if (!this.options.leases && (fact.kind === "invoke" || fact.kind === "return")) this.#calls.push(fact);
    this.#say(() => describeFact(fact));
    this.auditor.observe(fact);
    if (fact.kind === "commit") this.#retriers.checker.committed(fact.data);
  }

  /** Takes a function, as most runs have no log. */
  #say(line: () => string): void {
    this.#runOptions.log?.(`${this.world.now.toFixed(1).padStart(9)} ${line()}`);
  }
}
