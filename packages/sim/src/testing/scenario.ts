/** A simulated cluster for tests that script their own faults, with etcd's default timing. */

import assert from "node:assert/strict";
import { kv } from "@etcd-ts/api";
import { MemberMetrics } from "@etcd-ts/server/internal";
import { Caller, type CallMethod, type CallOutcome } from "../client.js";
import { Cluster, type Node } from "../cluster.js";
import { drawOptions, type Overrides } from "../options.js";
import { SimRandom } from "../random.js";
import { quietDisk } from "../sim-disk.js";
import { bytesOf } from "../text.js";
import { World } from "../world.js";

export const heartbeatMs = 100;
export const electionMs = 1000;

export class Scenario {
  readonly world: World = new World();
  readonly cluster: Cluster;
  readonly logged: Set<string> = new Set();
  /** The field `reason` of all log lines. */
  readonly reasons: Set<unknown> = new Set();
  readonly #caller: Caller;
  readonly #violations: string[] = [];

  constructor(seed: number, overrides: Overrides = {}) {
    const random = new SimRandom(seed, "stall");
    const drawn = drawOptions(seed, { members: 3, replicas: 0, faults: [], operations: [] });
    const options = {
      ...drawn,
      heartbeatMs,
      electionMs,
      // A member that synced on the event loop would freeze with its disk.
      holdsUpLoop: true,
      headStart: false,
      heldMsMax: 10,
      leafStreams: true,
      priorities: [],
      takeovers: true,
      ...overrides,
    };
    this.cluster = new Cluster(this.world, random.split("cluster"), options, {
      metrics: () => new MemberMetrics({ extensive: false }),
      violation: (reason) => this.#violations.push(reason),
      iterationEnded: () => {},
      log: (_node, _level, message, fields) => {
        this.logged.add(message);
        this.reasons.add(fields?.["reason"]);
      },
    });
    this.#caller = new Caller(this.world, random.split("caller"), 0.3);
    this.cluster.start();
  }

  put(node: Node, timeoutMs = 1000): Promise<CallOutcome<unknown>> {
    return this.#await((done) =>
      this.#caller.unary(node, kv.put, { key: bytesOf("k"), value: bytesOf("v") }, timeoutMs, done),
    );
  }

  /** Does not wait for the answer. */
  begin<Init, Response>(
    node: Node,
    method: CallMethod<Init, Response>,
    request: Init,
    done: (outcome: CallOutcome<Response>) => void,
  ): void {
    this.#caller.unary(node, method, request, 60_000, done);
  }

  /** Opens a stream, sends one request, and ignores the responses. */
  open<Init, Response>(node: Node, method: CallMethod<Init, Response>, request: Init): void {
    this.#caller.stream(node, method, { onMessage() {}, onEnd() {} })?.send(request);
  }

  call<Init, Response>(node: Node, method: CallMethod<Init, Response>, request: Init): Promise<CallOutcome<Response>> {
    return this.#await((done) => this.begin(node, method, request, done));
  }

  async run(durationMs: number): Promise<void> {
    await this.world.runUntil(this.world.now + durationMs);
    assert.deepEqual(this.#violations, []);
  }

  get(node: Node): Promise<CallOutcome<unknown>> {
    return this.#await((done) => this.#caller.unary(node, kv.range, { key: bytesOf("k") }, 1000, done));
  }

  /** Runs until the condition holds, and fails after `limitMs`. */
  async until(what: string, limitMs: number, holds: () => boolean): Promise<void> {
    const deadline = this.world.now + limitMs;
    while (!holds()) {
      assert(this.world.now < deadline, `${what}, within ${limitMs} ms`);
      await this.world.runUntil(this.world.now + 20);
    }
    assert.deepEqual(this.#violations, []);
  }

  async leader(): Promise<Node> {
    await this.until("a leader", 20_000, () => this.cluster.leader?.serving === true);
    return this.cluster.leader as Node;
  }

  /** Its machine fails without closing a connection, so that the others notice only silence. */
  vanish(node: Node): void {
    for (const other of this.cluster.nodes) this.cluster.fabric.cut(node.machine.host, other.machine.host);
    this.cluster.crash(node, { losesPower: true, downMs: 1e9 });
  }

  /** Its disk takes up nothing more. */
  hang(node: Node): void {
    node.diskFaults = { ...quietDisk, latencyMs: 0, stallChance: 1, stallMs: 1e9 };
  }

  async #await<T>(start: (done: (outcome: T) => void) => void): Promise<T> {
    const outcomes: T[] = [];
    start((outcome) => outcomes.push(outcome));
    while (outcomes.length === 0) await this.world.runUntil(this.world.now + 5);
    return outcomes[0] as T;
  }
}
