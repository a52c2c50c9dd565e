/** `etcdctl backup --follow`: continuous backup from one member at a time. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ContinuousListener, ContinuousOptions } from "@etcd-ts/backup";
import type { Connected, Context } from "../context.js";
import { messageOf } from "../error-text.js";
import { chooseSource, healthOf, type Source, sourcesOf } from "./backup-source.js";
import { withRepository } from "./backup-store.js";

const probeIntervalMs = 1000;
const probeTimeoutMs = 2000;
const finalShipmentMs = 5000;

/**
 * Ships until it is interrupted. A failure of the first shipment ends it, and so does a cluster that has come to have another history.
 * Other failures are reported and retried.
 */
export async function follow(
  connected: Connected,
  location: string,
  keys: Parameters<typeof withRepository>[1],
  options: ContinuousOptions & { readonly signal: AbortSignal },
  io: Context["io"],
): Promise<void> {
  const { ContinuousBackup, OtherHistoryError } = await import("@etcd-ts/backup");
  const { signal } = options;
  const ending = new AbortController();
  signal.addEventListener("abort", () => ending.abort());
  const sources = sourcesOf(connected);
  const first = await chooseSource(connected, sources);
  let { newHistory } = options;
  // The command says that it follows only after the first shipment, when a failure no longer ends it.
  let heldLines: string[] | undefined = [];
  const listener: ContinuousListener = {
    started: (history, revision, reason) => {
      // Another member continues the history that has been begun.
      if (newHistory === "unless-proven") newHistory = "allow";
      const line = `Following history ${history} from revision ${revision}\n`;
      if (heldLines === undefined) io.out(line);
      else heldLines.push(line);
      if (reason !== undefined)
        io.error(`Warning: history ${history} is new, and the earlier ones are kept: ${reason}\n`);
    },
    doubted: (reason) => {
      if (reason !== undefined) io.error(`Warning: the latest state may not be restorable: ${reason}\n`);
    },
    warned: (message) => io.error(`Warning: ${message}\n`),
    failed: (error) => {
      if (error instanceof OtherHistoryError) ending.abort(error);
      else io.error(`Error: ${messageOf(error)}; trying again\n`);
    },
  };
  await withRepository(location, keys, async (repository) => {
    let source = first;
    let backup = new ContinuousBackup(source.client, repository, { ...options, listener });
    const interrupted = new Promise((resolve) => signal.addEventListener("abort", resolve));
    try {
      if (signal.aborted) return;
      await Promise.race([backup.ship(), interrupted]);
      io.out(heldLines?.join("") ?? "");
      heldLines = undefined;
      while (!signal.aborted) {
        backup.start();
        const next = await replacementOf(source, sources, ending.signal);
        if (next === undefined) break;
        io.error(`${source.endpoint} does not respond or has no leader; continuing with ${next.endpoint}\n`);
        await backup.close();
        source = next;
        backup = new ContinuousBackup(source.client, repository, { ...options, newHistory, listener });
      }
      if (!signal.aborted) throw ending.signal.reason;
      await backup.finish(finalShipmentMs);
    } finally {
      await backup.close();
    }
  });
}

/** Waits until the source is not current and another one is. Undefined when the signal is aborted first. */
async function replacementOf(
  source: Source,
  sources: readonly Source[],
  signal: AbortSignal,
): Promise<Source | undefined> {
  const call = { timeoutMs: probeTimeoutMs, signal };
  const others = sources.filter((other) => other !== source);
  while (!signal.aborted) {
    await Promise.allSettled([sleep(probeIntervalMs, undefined, { signal })]);
    const health = others.length === 0 ? "current" : await healthOf(source, call);
    if (health === "current") continue;
    const healths = await Promise.all(others.map((other) => healthOf(other, call)));
    const next = others[healths.indexOf("current")];
    if (next === undefined) continue;
    // An election is no reason to switch, which may cost a snapshot.
    const hasRecovered = health === "responding" && (await healthOf(source, call)) === "current";
    if (!hasRecovered && !signal.aborted) return next;
  }
  return undefined;
}
