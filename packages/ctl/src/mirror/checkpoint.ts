/** How far a mirror has come, stored in a key at the destination. */

import { type KeyValue, toText } from "@etcd-ts/client";
import type { Progress } from "./source.js";

/** The JSON value of the checkpoint key. */
export interface Checkpoint extends Progress {
  readonly prefix: string;
  readonly destinationPrefix: string;
}

/** Throws for a value that is no checkpoint: it is somebody's data, and must not be overwritten. */
export function parseCheckpoint({ key, value }: KeyValue): Checkpoint {
  try {
    const checkpoint = JSON.parse(toText(value)) as Checkpoint;
    const { source, revision } = checkpoint;
    if (typeof source !== "string" || !Number.isSafeInteger(revision) || revision < 0)
      throw new Error("fields are missing");
    return checkpoint;
  } catch (cause) {
    throw new Error(`the key ${JSON.stringify(toText(key))} at the destination is not a mirror's checkpoint`, {
      cause,
    });
  }
}
