/** Which of the endpoints a backup is taken from. */

import type { EtcdClient } from "@etcd-ts/client";
import type { Connected } from "../context.js";

export interface Source {
  readonly endpoint: string;
  readonly client: EtcdClient;
}

/** `current` is a voter or a replica with a leader. */
export type SourceHealth = "current" | "responding" | "silent";

export function sourcesOf({ endpoints, clientOf }: Connected): readonly Source[] {
  return endpoints.map((endpoint) => ({ endpoint, client: clientOf(endpoint) }));
}

/**
 * The first source that is current, or else the first that responds. Keeping to one member from backup to backup saves
 * fetching a snapshot. Rejects when none responds in time.
 */
export async function chooseSource(connected: Connected, sources: readonly Source[]): Promise<Source> {
  const { client, endpoints, timed } = connected;
  const probes = sources.map(async (source) => ({ source, health: await healthOf(source, timed) }));
  let responding: Source | undefined;
  for (const probe of probes) {
    const { source, health } = await probe;
    if (health === "current") return source;
    if (health === "responding") responding ??= source;
  }
  if (responding === undefined) await client.maintenance.status(timed);
  return responding ?? sources[0] ?? { endpoint: endpoints.join(), client };
}

export async function healthOf(
  { client }: Source,
  call: { readonly timeoutMs: number; readonly signal?: AbortSignal },
): Promise<SourceHealth> {
  const status = await client.maintenance.status(call).catch(() => undefined);
  if (status?.leader === 0n) return "responding";
  if (status !== undefined) {
    return !status.isLearner || (await client.servesClients(call).catch(() => false)) ? "current" : "responding";
  }
  // The token may be the reason.
  client.forgetToken();
  return "silent";
}
