/** Programs that use the SDK's recipes as its guide shows them. They run for ever; any error that escapes is a violation. */

import { type Etcd, type Held, isConcurrencyError, isEtcdError, type Job, json, op, toText } from "@etcd-ts/client";
import type { SimRandom } from "../random.js";
import { describeValues, fencedKey } from "./checkers.js";
import { jobQueue, type Success } from "./job-checker.js";

export const dataPrefix = "data/";
export const hostPrefix = "hosts/";

export interface ProgramContext {
  readonly name: string;
  readonly etcd: Etcd;
  readonly random: SimRandom;
  readonly ttl: number;
  granted(queue: string, key: string, held: Held): void;
  followed(state: string): void;
  enqueued(id: string): void;
  succeeded(success: Success): void;
  /** Something that a healthy majority must never cause has happened to what began at `sinceMs`. */
  suffered(what: string, sinceMs: number): void;
}

export type Program = (context: ProgramContext) => Promise<unknown>;

type Role = "locker" | "candidate" | "announcer" | "follower" | "writer" | "producer" | "worker";

export const programs: Readonly<Record<Role, Program>> = {
  async locker(context) {
    for (;;) {
      await using lock = await context.etcd.lock("lock", { ttl: context.ttl });
      await work(context, "lock", lock);
    }
  },

  candidate(context) {
    const lead = async (term: Held): Promise<void> => {
      await work(context, "election", term);
      await term.release();
    };
    return context.etcd.lead("election", context.name, lead, { ttl: context.ttl });
  },

  announcer: ({ etcd, name, ttl }) => etcd.announce(hostPrefix + name, name, { ttl }),

  async follower({ etcd, followed }) {
    for await (const state of etcd.keyspace(dataPrefix).follow()) followed(describeValues(state));
    throw new Error("follow ended");
  },

  async writer({ etcd, name, random, suffered }) {
    const data = etcd.keyspace(dataPrefix);
    for (let count = 0; ; count++) {
      const key = String(random.integer(12));
      const sinceMs = etcd.client.clock.now();
      await data.get(key).catch((error: unknown) => suffered(`a read failed: ${error}`, sinceMs));
      const wait = { timeoutMs: 1000 };
      await (random.chance(0.2) ? data.delete(key, wait) : data.put(key, `${name} ${count}`, wait)).catch(
        unlessEtcdError,
      );
      await etcd.client.sleep(random.exponential(300));
    }
  },

  /** The value of a job is the number of attempts that fail. Jobs come in bursts, so that workers compete for them. */
  async producer({ etcd, random, enqueued }) {
    const queue = etcd.queue(jobQueue, json<number>());
    for (;;) {
      for (let left = random.pick([1, 1, 5]); left > 0; left--) {
        const options = { delayMs: random.pick([0, 0, 0, 2000]), timeoutMs: 1000 };
        await queue.enqueue(random.pick([0, 0, 0, 0, 1, 1, 99]), options).then(enqueued, unlessEtcdError);
      }
      await etcd.client.sleep(random.exponential(4000));
    }
  },

  /** Its handler ignores the signal, as a paused process does. */
  worker({ etcd, random, ttl, succeeded }) {
    const planned = new Error("the job fails");
    const handler = async ({ id, value, attempt, fence }: Job<number>): Promise<void> => {
      await etcd.client.sleep(random.exponential(700));
      if (attempt <= value) throw planned;
      succeeded({ id, token: toText(fence.targetUnion?.value as Uint8Array) });
    };
    return new Promise((_, reject) => {
      const onError = (error: unknown): void => {
        if (error !== planned && !isEtcdError(error) && !/workers were lost/.test(String(error))) reject(error);
      };
      etcd.queue(jobQueue, json<number>()).work(handler, { ttl, concurrency: 2, backoffMs: [0, 500], onError });
    });
  },
};

/** Writes under the fence for a while. Some holders ignore the signal, as a paused process does. */
async function work({ etcd, random, granted, suffered }: ProgramContext, queue: string, held: Held): Promise<void> {
  const key = toText(held.fence.key ?? new Uint8Array());
  granted(queue, key, held);
  const sinceMs = etcd.client.clock.now();
  const isCareless = random.chance(0.5);
  for (let steps = random.pick([1, 1, 3, 12]); steps > 0 && (isCareless || held.isHeld()); steps--) {
    const write = op.put(fencedKey(queue), `${held.revision} ${key}`);
    const [wait, { fence }] = [{ timeoutMs: 1000 }, held];
    const commit = random.chance(0.5)
      ? etcd.commit({ if: [fence], then: [write] }, wait)
      : etcd.commit({ then: [write] }, { ...wait, fence });
    await commit.catch((error: unknown) => isConcurrencyError(error) || unlessEtcdError(error));
    await etcd.client.sleep(random.exponential(400));
  }
  if (!held.isHeld()) suffered(`${key} was lost: ${held.signal.reason}`, sinceMs);
}

/** A write is sent once, so it may fail with any member. */
function unlessEtcdError(error: unknown): void {
  if (!isEtcdError(error)) throw error;
}
