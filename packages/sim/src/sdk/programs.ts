/** Programs that use the SDK's recipes as its guide shows them. They run for ever; any error that escapes is a violation. */

import { type Etcd, type Held, isEtcdError, op, toText } from "@etcd-ts/client";
import type { SimRandom } from "../random.js";
import { describeValues, fencedKey } from "./checkers.js";

export const dataPrefix = "data/";
export const hostPrefix = "hosts/";

export interface ProgramContext {
  readonly name: string;
  readonly etcd: Etcd;
  readonly random: SimRandom;
  readonly ttl: number;
  granted(queue: string, key: string, held: Held): void;
  followed(state: string): void;
  /** Something that a healthy majority must never cause has happened to what began at `sinceMs`. */
  suffered(what: string, sinceMs: number): void;
}

export type Program = (context: ProgramContext) => Promise<unknown>;

export const programs: Readonly<Record<"locker" | "candidate" | "announcer" | "follower" | "writer", Program>> = {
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
};

/** Writes under the fence for a while. Some holders ignore the signal, as a paused process does. */
async function work({ etcd, random, granted, suffered }: ProgramContext, queue: string, held: Held): Promise<void> {
  const key = toText(held.fence.key ?? new Uint8Array());
  granted(queue, key, held);
  const sinceMs = etcd.client.clock.now();
  const isCareless = random.chance(0.5);
  for (let steps = random.pick([1, 1, 3, 12]); steps > 0 && (isCareless || held.isHeld()); steps--) {
    const write = op.put(fencedKey(queue), `${held.revision} ${key}`);
    await etcd.commit({ if: [held.fence], then: [write] }, { timeoutMs: 1000 }).catch(unlessEtcdError);
    await etcd.client.sleep(random.exponential(400));
  }
  if (!held.isHeld()) suffered(`${key} was lost: ${held.signal.reason}`, sinceMs);
}

/** A write is sent once, so it may fail with any member. */
function unlessEtcdError(error: unknown): void {
  if (!isEtcdError(error)) throw error;
}
