/**
 * When `--force-new-cluster` is ignored. A forced start gives up what the other members have committed without this one, so a
 * flag that was left set by mistake must not act. auto-membership/forced-start.ts and force-survey.ts gather the facts.
 */

import { latin1FromBytes } from "@etcd-ts/api";
import { shownUrl } from "@etcd-ts/cli";
import type { MemberConfig } from "../config/member-config.js";
import type { Disk, Logger } from "../env.js";
import { replaceFile } from "../storage/backend/directory.js";
import { readOptionalFile } from "../storage/optional-file.js";

/** It exists in the data directory from a start with the flag until a start without it. */
const markerName = "JOIN.forced";

type MarkedConfig = Pick<MemberConfig, "dataDir" | "initialAdvertisePeerUrls">;

export interface ForceFacts {
  /** This member and the intact voters that respond are a majority. */
  readonly hasQuorum: boolean;
  /** The URL of another member that is starting with the flag. */
  readonly otherForcingUrl: string | undefined;
  /** The flag has stayed set since an earlier start, and the others may still have their data. */
  readonly isLeftOver: boolean;
}

/** Returns why the flag is ignored, or undefined if it acts. The cases are the rows of "A forced start" in docs/internals/recovery.md. */
export function objectionToForce({ hasQuorum, otherForcingUrl, isLeftOver }: ForceFacts): string | undefined {
  const again = `delete ${markerName} in the data directory`;
  if (hasQuorum)
    return `enough members for a quorum are running; remove the flag, or to discard their data, stop them and ${again}`;
  if (otherForcingUrl !== undefined)
    return `the member at ${shownUrl(otherForcingUrl)} is starting with it too; give it to one member only, and ${again} there`;
  return isLeftOver
    ? `it is left over from an earlier start; remove it, or ${again} to force a new cluster again`
    : undefined;
}

/** Returns whether the flag acts. If it does not, this logs why, with the names of the members that run. */
export function decideOnForce(logger: Logger, facts: ForceFacts, members: readonly string[]): boolean {
  const reason = objectionToForce(facts);
  if (reason !== undefined) logger.log("warn", `ignoring --force-new-cluster, because ${reason}`, { members });
  return reason === undefined;
}

/** A copy of the directory has the marker too, so a start at other peer URLs is a first one. Release 1.5 wrote no URLs. */
export async function wasForceSet(disk: Disk, config: MarkedConfig): Promise<boolean> {
  const bytes = await readOptionalFile(disk, `${config.dataDir}/${markerName}`);
  if (bytes === undefined) return false;
  const [, urls = ""] = latin1FromBytes(bytes).split("\n");
  return urls === "" || urls === urlsOf(config);
}

/** Records whether this start has the flag. If so, it does not act at the next one. Rejects with `DiskError`. */
export async function noteForceFlag(
  disk: Disk,
  config: MarkedConfig,
  { isSet }: { readonly isSet: boolean },
): Promise<void> {
  const { dataDir } = config;
  if (isSet) {
    const text = `--force-new-cluster is ignored while this file exists, at the peer URLs\n${urlsOf(config)}\n`;
    return (await wasForceSet(disk, config)) ? undefined : replaceFile(disk, dataDir, markerName, text);
  }
  if (!(await disk.exists(`${dataDir}/${markerName}`))) return;
  await disk.remove(`${dataDir}/${markerName}`);
  await disk.syncDirectory(dataDir);
}

function urlsOf({ initialAdvertisePeerUrls }: MarkedConfig): string {
  return initialAdvertisePeerUrls
    .map(({ text }) => encodeURI(shownUrl(text)))
    .sort()
    .join();
}
