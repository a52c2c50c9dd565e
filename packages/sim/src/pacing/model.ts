/**
 * Three members and their clients in virtual time, around the real code that paces a member's work. A run is decided by its seed.
 * docs/internals/scheduling.md says what the model leaves out.
 */

import { TimerWheel } from "@etcd-ts/grpc";
import { SimRandom } from "../random.js";
import { World } from "../world.js";
import { type CallResult, type CallShape, Connection } from "./client.js";
import { EventLoop } from "./event-loop.js";
import { ModelMember } from "./member.js";
import { type Hardware, Replica } from "./replication.js";

export interface ClientOptions extends CallShape {
  readonly user: string;
  /** The indexes of its members, of which 0 is the leader. Default: all. */
  readonly members?: readonly number[];
  /** To each member. With 0, each call makes a connection of its own. Default: 1. */
  readonly connections?: number;
  /** Each connection is then a flow of its own. */
  readonly isAnonymous?: boolean;
  /** Default: 1. */
  readonly attempts?: number;
}

export interface Attempt {
  readonly beganMs: number;
  readonly endedMs: number;
  readonly result: CallResult;
}

const timerMs = 10;

export class Model {
  readonly world: World = new World({ eventsPerSecondMax: Number.POSITIVE_INFINITY });
  readonly timers: TimerWheel = new TimerWheel(0);
  readonly random: SimRandom;
  readonly members: readonly ModelMember[];
  readonly hardware: Hardware = { syncMs: () => 0.5, diskBytesPerMs: 500_000, peerLinkMs: 0.1 };

  constructor(cores: number, seed: number) {
    this.random = new SimRandom(seed);
    const replicas: Replica[] = [];
    this.members = [0, 1, 2].map((index) => {
      const loop = new EventLoop(this.world, cores, 100 * this.random.fraction());
      const replica = new Replica(index, loop, replicas, this.hardware);
      replicas.push(replica);
      return new ModelMember(index, loop, replica);
    });
    const advance = (): void => {
      this.timers.advance(this.world.now);
      this.world.schedule(timerMs, advance);
    };
    advance();
  }

  run(ms: number): Promise<void> {
    return this.world.runUntil(this.world.now + ms);
  }

  client(options: ClientOptions): Client {
    return new Client(this, options);
  }
}

export class Client {
  readonly attempts: Attempt[] = [];
  readonly #model: Model;
  readonly #options: ClientOptions;
  readonly #connections: readonly Connection[];
  #count = 0;

  constructor(model: Model, options: ClientOptions) {
    this.#model = model;
    this.#options = options;
    const length = (options.connections ?? 1) * (options.members?.length ?? 3);
    this.#connections = Array.from({ length }, (_, number) => this.#connect(number, true));
  }

  /** An open loop: calls begin at this rate, whatever becomes of the earlier ones. */
  offer(perSecond: number, ms: number): this {
    const { world, random } = this.#model;
    const untilMs = world.now + ms;
    const next = (): void => {
      if (world.now >= untilMs) return;
      this.#call(this.#options.attempts ?? 1);
      world.schedule(((0.5 + random.fraction()) * 1000) / perSecond, next);
    };
    next();
    return this;
  }

  /** A closed loop: each caller begins its next call when the last has ended. With 0 ms, it is one burst. */
  callers(count: number, ms: number): this {
    const { world } = this.#model;
    const untilMs = world.now + ms;
    const again = (): void => this.#call(1, () => world.now < untilMs && again());
    for (let caller = 0; caller < count; caller++) again();
    return this;
  }

  count(...results: readonly CallResult[]): number {
    return this.attempts.filter(({ result }) => results.includes(result)).length;
  }

  /** The calls a second that succeeded in that time. */
  goodput(fromMs: number, toMs: number): number {
    const served = this.attempts.filter(
      ({ result, endedMs }) => result === "ok" && endedMs >= fromMs && endedMs < toMs,
    );
    return (1000 * served.length) / (toMs - fromMs);
  }

  /** Of the attempts that began at `fromMs` or later. */
  latencyMs(quantile: number, fromMs = 0): number {
    const all = this.attempts.flatMap(({ beganMs, endedMs }) => (beganMs < fromMs ? [] : [endedMs - beganMs]));
    return all.sort((a, b) => a - b)[Math.floor(quantile * (all.length - 1))] ?? Number.NaN;
  }

  #call(attempts: number, done?: () => void): void {
    const { world } = this.#model;
    const beganMs = world.now;
    const number = this.#count++;
    const kept = this.#connections[number % this.#connections.length];
    const connection = kept ?? this.#connect(number, false);
    connection.call(this.#options, (result) => {
      this.attempts.push({ beganMs, endedMs: world.now, result });
      world.schedule(0, () => {
        if (kept === undefined) connection.close();
        if (result !== "ok" && attempts > 1) this.#call(attempts - 1, done);
        else done?.();
      });
    });
  }

  #connect(number: number, isEstablished: boolean): Connection {
    const { world, timers, members } = this.#model;
    const { user, isAnonymous, members: indexes = [0, 1, 2] } = this.#options;
    const member = members[indexes[number % indexes.length] as number] as ModelMember;
    const identity = { user: isAnonymous === true ? `${user} ${number}` : user, address: user };
    return new Connection(world, timers, member, identity, isEstablished);
  }
}
