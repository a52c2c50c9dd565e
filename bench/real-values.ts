/** The rows `--only real-values`: what one member pays for values that compress, through Go's client. */

import { statSync } from "node:fs";
import { countListCosts } from "../harness/measurement/list-costs.js";
import { Member, type MemberOptions } from "../harness/member.js";
import { createContainer } from "./container.js";
import { type Figure, type Measure, medianLines, type RunOptions } from "./figures.js";
import { buildGoProgram } from "./go-program.js";
import { type Dataset, type Driven, fill, list, loadRecords, podHeads, pods, saturate } from "./large/driver.js";
import { fileOf } from "./large/files.js";
import type { Line } from "./table.js";

/** So many lists warm a member up, and as many are then measured. */
const lists = 5;
const saturatedSeconds = 5;

const measures: Readonly<Record<string, Measure>> = {
  "real-values-pods": (server) => reads(server, pods, 6000, { list: 1.5, file: 0.6, extraBytes: 16 << 10 }),
  "real-values-3k": (server) => reads(server, podHeads(3000), 15_000, { list: 1.5, gets: 1, extraBytes: 16 << 10 }),
  "real-values-1k": (server) => reads(server, podHeads(1000), 15_000, {}),
  "real-values-256": (server) => reads(server, podHeads(256), 15_000, {}),
  "real-values-puts": puts,
};

/** Ratios to Go, except for `extraBytes`. */
type Targets = Partial<Record<"list" | "gets" | "file" | "extraBytes", number>>;

export async function measureRealValues(
  options: RunOptions,
  isWanted: (name: string, group: string) => boolean,
  add: (lines: readonly Line[]) => void,
): Promise<void> {
  for (const [key, measure] of Object.entries(measures)) {
    if (!isWanted(key, "real-values")) continue;
    await buildGoProgram("largeload");
    add(await medianLines(options, measure));
  }
}

/** The member is restarted on its data, so that it has nothing left of the writes in its memory. */
async function reads(
  server: MemberOptions,
  data: Dataset,
  count: number,
  targets: Targets,
): Promise<readonly Figure[]> {
  const container = createContainer({ memoryBytes: 512 << 20 });
  const member = await Member.start(server);
  const listCpuMs = async (times: number): Promise<number> => {
    const before = member.cpuSeconds();
    for (let i = 0; i < times; i++) checked(await list(member.endpoint, data, count));
    return ((member.cpuSeconds() - before) * 1000) / times;
  };
  try {
    const gets = loadRecords(data, count, count).filter(({ value }) => value.length === 0);
    checked(await fill(member.endpoint, data, count));
    await member.stop();
    await member.boot(container.wrap(server.command));
    const firstMs = await listCpuMs(1);
    await listCpuMs(lists - 1);
    const warmMs = await listCpuMs(lists);
    const { callsPerSecond } = checked(await saturate(member.endpoint, gets, saturatedSeconds));
    const figures: Figure[] = [
      { name: "CPU time of the first list", unit: "ms", value: firstMs },
      { name: "CPU time of a warm list", unit: "ms", value: warmMs, target: targets.list },
      { name: "gets all over the keys", unit: "/s", value: callsPerSecond, target: targets.gets },
      { name: "anonymous memory", unit: "MB", value: member.anonymousBytes() / 1e6 },
      { name: "database file", unit: "MB", value: statSync(fileOf(member)).blocks * 512e-6, target: targets.file },
    ];
    await member.stop();
    if (server.name === "ours") {
      const { extraBytes, buffers } = await countListCosts(fileOf(member));
      figures.push(
        { name: "other bytes copied or decoded for a row", unit: "B", value: extraBytes, limit: targets.extraBytes },
        { name: "buffers allocated for a row", unit: "", value: buffers, limit: 0 },
      );
    }
    return figures.map((figure) => ({ ...figure, name: `one member, ${data.name}: ${figure.name}` }));
  } finally {
    await member.close();
    container.remove();
  }
}

async function puts(server: MemberOptions): Promise<readonly Figure[]> {
  const count = Math.ceil(600e6 / pods.meanBytes);
  const member = await Member.start({ ...server, flags: ["--quota-backend-bytes", String(8 * 2 ** 30)] });
  try {
    const updates = loadRecords(pods, count, 6000).filter(({ value }) => value.length > 0);
    checked(await fill(member.endpoint, pods, count));
    const value = checked(await saturate(member.endpoint, updates, 2 * saturatedSeconds)).callsPerSecond;
    return [{ name: "one member, 600 MB of pods: saturated puts", unit: "/s", value, target: 1 }];
  } finally {
    await member.close();
  }
}

function checked(driven: Driven): Driven {
  if (driven.failed > 0) throw new Error(`${driven.failed} calls failed, the first with: ${driven.firstError}`);
  return driven;
}
