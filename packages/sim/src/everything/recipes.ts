/** The SDK's locks, elections, announcements, queue and `follow` as clients of a run, and what must hold of them. */

import { Etcd, type Held } from "@etcd-ts/client";
import type { Incarnation } from "../incarnation.js";
import type { SimRandom } from "../random.js";
import { checkFences, checkFollowed, checkGrants, describeRange, type Grant, type State } from "../sdk/checkers.js";
import { checkJobs, jobKeys, type Success } from "../sdk/job-checker.js";
import { dataPrefix, hostPrefix, programs } from "../sdk/programs.js";
import type { Site } from "./site.js";
import type { Timeline } from "./timeline.js";

export interface RecipeClient {
  readonly name: string;
  readonly process: Incarnation;
  /** Names of the members that it cannot reach. */
  readonly cutFrom: Set<string>;
}

interface Holder {
  readonly client: RecipeClient;
  readonly grant: Grant;
  readonly held: Held;
}

const roles = [
  "locker",
  "locker",
  "candidate",
  "candidate",
  "announcer",
  "follower",
  "writer",
  "producer",
  "worker",
  "worker",
] as const;
/** Virtual time in which every contender must have held once after the last fault. */
const progressMs = 90_000;

export class Recipes {
  readonly clients: RecipeClient[] = [];
  /** Keys that somebody else has deleted, which their holders cannot know at once. */
  readonly tampered: Set<string> = new Set();
  /** Seconds. A lease is renewed only through a leader, so only the longer one outlasts an election. */
  readonly ttl: 3 | 10;
  /** Since then a majority has been healthy and reachable, which must cost no lease and no read. */
  healthySinceMs: number = Number.POSITIVE_INFINITY;
  readonly #site: Site;
  readonly #random: SimRandom;
  readonly #holders: Holder[] = [];
  readonly #followed: string[] = [];
  readonly #enqueued: string[] = [];
  readonly #successes: Success[] = [];

  constructor(site: Site, random: SimRandom) {
    this.#site = site;
    this.#random = random;
    this.ttl = random.pick([3, 3, 10] as const);
  }

  get grants(): number {
    return this.#holders.length;
  }

  start(): void {
    const site = this.#site;
    for (const [i, role] of roles.entries()) {
      const tool = site.tool();
      const client = { name: `${role}-${i}`, process: tool.process, cutFrom: new Set<string>() };
      const { name, cutFrom } = client;
      this.clients.push(client);
      programs[role]({
        name,
        etcd: new Etcd(tool.client({ nodes: () => site.endpoints, isCut: (node) => cutFrom.has(node.name) })),
        random: this.#random.split(name),
        ttl: this.ttl,
        granted: (queue, key, held) => {
          const applied = site.timelines.map(({ model }) => model.revision);
          this.#granted({ client, held, grant: { queue, key, revision: held.revision, applied } });
        },
        followed: (state) => this.#followed.push(state),
        enqueued: (id) => this.#enqueued.push(id),
        succeeded: (success) => this.#successes.push(success),
        suffered: (what, sinceMs) => {
          if (sinceMs >= this.healthySinceMs) site.report(`${name}, with a healthy majority: ${what}`);
        },
      }).catch((error: unknown) => site.report(`${name} ended: ${error instanceof Error ? error.stack : error}`));
    }
  }

  /** The revision at which the announcer's key was created; undefined while it is missing. */
  get announced(): number | undefined {
    const model = this.#site.timeline?.model;
    return model?.get(`${hostPrefix}announcer-${roles.indexOf("announcer")}`, model.revision)?.createRevision;
  }

  /** To be called when the cluster is whole. Ends all programs. */
  async judge(): Promise<void> {
    const site = this.#site;
    const from = this.#holders.length;
    const starved = (): RecipeClient | undefined =>
      this.clients.find(
        (client) =>
          /^(locker|candidate)/.test(client.name) && !this.#holders.slice(from).some((each) => each.client === client),
      );
    if (!(await site.until(progressMs, () => starved() === undefined)))
      site.report(`${starved()?.name} did not hold again after the faults`);
    if (!(await site.until(progressMs, () => this.announced !== undefined)))
      site.report("the announcer's key is missing");
    for (const { name, process } of this.clients) if (name.startsWith("producer")) process.kill();
    if (!(await site.until(progressMs, () => this.#tickets === 0)))
      site.report(`${this.#tickets} jobs were not done after the faults`);
    for (const { name, process } of this.clients) if (!name.startsWith("follower")) process.kill();
    await site.sleep(1000);
    const timelines = site.timelines.map(statesOf);
    const final = describeRange([...(timelines.at(-1)?.values() ?? [])].at(-1) ?? new Map(), dataPrefix);
    if (!(await site.until(progressMs, () => this.#followed.at(-1) === final)))
      site.report("follow does not show the final state");
    for (const { process } of this.clients) process.kill();
    const grants = this.#holders.map(({ grant }) => grant);
    site.report(
      checkGrants(timelines, grants) ??
        checkFences(timelines, grants) ??
        checkJobs(timelines, this.#enqueued, this.#successes) ??
        checkFollowed(timelines, dataPrefix, this.#followed),
    );
  }

  /** The jobs that wait or run. */
  get #tickets(): number | undefined {
    const model = this.#site.timeline?.model;
    return model?.range({ key: `${jobKeys}/delayed/`, rangeEnd: `${jobKeys}/ready0` }, model.revision).length;
  }

  /** Unless an operator interfered, the holder before must know by now that it no longer holds. */
  #granted(holder: Holder): void {
    const { queue, key, applied } = holder.grant;
    const rival = this.#holders.findLast(({ grant }) => grant.queue === queue);
    this.#holders.push(holder);
    // Asking a paused process would run its code.
    if (rival === undefined || rival.client.process.paused || rival.grant.applied.length < applied.length) return;
    if (this.tampered.has(key) || this.tampered.has(rival.grant.key)) return;
    if (!holder.held.isHeld() || !rival.held.isHeld()) return;
    const site = this.#site;
    const overlap = `${rival.grant.key} and ${key} both believe that they hold`;
    // A leader whose clock runs fast ends a lease early, by that share of its TTL.
    const rate = Math.max(...site.cluster.nodes.map(({ machine }) => machine.clockRate));
    if (rate <= 1) return site.report(overlap);
    site.world.schedule(this.ttl * 1000 * (1 - 1 / rate), () => {
      if (!rival.client.process.paused && rival.held.isHeld()) site.report(overlap);
    });
  }
}

/** The recipes' keys, which all have a slash, at each revision. */
function statesOf({ model }: Timeline): ReadonlyMap<number, State> {
  const states = new Map<number, State>();
  let state: State = new Map();
  for (const revision of model.revisionsBetween(1, model.revision)) {
    for (const change of model.changes(revision).filter(({ key }) => key.includes("/"))) {
      const others = [...state].filter(([key]) => key !== change.key);
      state = new Map(change.version === 0 ? others : [...others, [change.key, change]]);
    }
    states.set(revision, state);
  }
  return states;
}
