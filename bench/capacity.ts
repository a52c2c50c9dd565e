/**
 * The rows `--only secured-capacity`: one secured member with a million keys, 10 000 watches and 10 000 puts a second
 * through Go's client (tests/interop/go/capacityload).
 */

import { medianLines, type RunOptions } from "./figures.js";
import { buildGoProgram, GoLoad } from "./go-program.js";
import { Security } from "./secured.js";
import type { Line } from "./table.js";

export interface CapacityOptions extends RunOptions {
  readonly flags: readonly string[];
  /** How long the load runs before the measured period. */
  readonly warmMinutes: number;
  readonly scale: number;
}

export async function measureCapacity(options: CapacityOptions): Promise<readonly Line[]> {
  await buildGoProgram("capacityload");
  const [keys, watches, rate] = [1_000_000, 10_000, 10_000].map((count) => Math.ceil(count * options.scale));
  const words = [`-keys=${keys}`, `-watches=${watches}`, `-rate=${rate}`, `-warm=${options.warmMinutes}m`];
  const row = `one secured member, ${rate} puts a second`;
  const warm = `${row}, after ${options.warmMinutes} min`;
  return Security.use(options.directory, (security) =>
    medianLines(options, async (server) => {
      const member = await security.startMember({ ...server, flags: options.flags }, "/capacity/");
      const load = new GoLoad("capacityload", [...words, ...security.loadFlags, member.endpoint]);
      try {
        await load.next();
        const before = member.cpuSeconds();
        const { putsPerSecond, p50Ms, p99Ms } = await load.next<Record<"putsPerSecond" | "p50Ms" | "p99Ms", number>>();
        const cpuSeconds = member.cpuSeconds() - before;
        const { failedCalls, missedEvents } = await load.next<Record<"failedCalls" | "missedEvents", number>>();
        return [
          { name: `${warm}: puts done`, unit: "/s", value: putsPerSecond },
          { name: `${warm}: put p50`, unit: "ms", value: p50Ms },
          { name: `${warm}: put p99`, unit: "ms", target: 1, value: p99Ms },
          { name: `${warm}: CPU for 20 s`, unit: "s", value: cpuSeconds },
          { name: `${warm}: anonymous memory`, unit: "MB", value: member.anonymousBytes() / 1e6 },
          { name: `${row}: failed calls`, unit: "", limit: 0, value: failedCalls },
          { name: `${row}: events missed`, unit: "", limit: 0, value: missedEvents },
        ];
      } finally {
        await load.close();
        await member.close();
      }
    }),
  );
}
