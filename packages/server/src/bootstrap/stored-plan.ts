/**
 * The file `member/recovery`. It exists from the moment at which the source accepts a recovery until all its steps are
 * durable. It is one line of JSON, with ids as decimal digits, and a line with the CRC-32C of the first in hexadecimal.
 */

import { bytesFromLatin1, crc32c, latin1FromBytes } from "@etcd-ts/api";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { Disk } from "../env.js";
import { replaceFile } from "../storage/backend/directory.js";
import { readOptionalFile } from "../storage/optional-file.js";

const name = "recovery";
const format = 1;

export interface StoredPlan {
  readonly clusterId: string;
  readonly source: string;
  /** The last entry of the source's log. The plan is void if the log has changed since. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** The other members that stay. */
  readonly kept: readonly string[];
  /** Where the log and the store go on. */
  readonly index: number;
  readonly term: number;
  readonly revision: number;
}

export function writePlan(disk: Disk, memberDirectory: string, plan: StoredPlan): Promise<void> {
  const line = JSON.stringify({ format, ...plan });
  return replaceFile(disk, memberDirectory, name, `${line}\n${checksumOf(line)}\n`);
}

/** Rejects with `BootstrapError` if the file is damaged or of a later release, since its steps may have begun. */
export async function readPlan(disk: Disk, memberDirectory: string): Promise<StoredPlan | undefined> {
  const path = `${memberDirectory}/${name}`;
  const bytes = await readOptionalFile(disk, path);
  if (bytes === undefined) return undefined;
  const [line = "", checksum] = latin1FromBytes(bytes).split("\n");
  const advice = "see docs/incidents/quorum.md";
  if (checksum !== checksumOf(line)) throw new BootstrapError(`the recovery plan ${path} is damaged; ${advice}`);
  const { format: found, ...plan } = JSON.parse(line) as StoredPlan & { readonly format: number };
  if (found === format) return plan;
  throw new BootstrapError(`the recovery plan ${path} has format ${found}; start the release that has written it`);
}

export function hasPlan(disk: Disk, memberDirectory: string): Promise<boolean> {
  return disk.exists(`${memberDirectory}/${name}`);
}

export async function removePlan(disk: Disk, memberDirectory: string): Promise<void> {
  await disk.remove(`${memberDirectory}/${name}`);
  await disk.syncDirectory(memberDirectory);
}

function checksumOf(line: string): string {
  return (crc32c(0, bytesFromLatin1(line)) >>> 0).toString(16);
}
