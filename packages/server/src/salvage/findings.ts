/** What a salvage tells the operator. */

import { bytesFromLatin1 } from "@etcd-ts/api";

export interface SalvageFinding {
  /**
   * `recovered`: it was damaged, and is in the snapshot as it was written. `lost`: it is not in the snapshot. `uncertain`:
   * what the snapshot has may be wrong or outdated. `warning`: anything else that the operator must know.
   */
  readonly kind: "recovered" | "lost" | "uncertain" | "warning";
  /** What users have stored is kept apart from our words, so that it can be quoted. */
  readonly parts: readonly (string | Uint8Array)[];
}

export type Report = (kind: SalvageFinding["kind"], ...parts: SalvageFinding["parts"]) => void;

/** The parts that name a key of the index. */
export function keyNamed(key: string): SalvageFinding["parts"] {
  return ["key ", bytesFromLatin1(key)];
}

/** It ends a finding whose name was read from the damaged row, and is confirmed by nothing else. */
export const nameCaveat = "; the name may be wrong";

/** The reason why a row with `isUncertain` is reported. */
export const onlyChecksum =
  "its row is damaged, and the row that replaces it may be another one with the same checksum";
