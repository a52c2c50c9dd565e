/** Exports of earlier releases that the project itself does not use. They stay so that programs keep working. */

import type { StepRefusal, StepRefusalCode } from "./errors.js";
import { emptyConfState, emptySnapshot, type Snapshot } from "./types.js";
import type { WireSnapshot } from "./wire.js";

/** @deprecated Use `StepRefusal`. */
export type Refusal = StepRefusal;

/** @deprecated Use `StepRefusalCode`. */
export type RefusalCode = StepRefusalCode;

/**
 * A snapshot with all its parts; missing ones are empty. Shares the data.
 *
 * @deprecated `messageFromWire` converts the snapshot of a message.
 */
export function snapshotFromWire({ data, metadata }: WireSnapshot): Snapshot {
  if (metadata === undefined) return data === undefined ? emptySnapshot : { ...emptySnapshot, data };
  const { confState = emptyConfState, index, term } = metadata;
  return { data, metadata: { confState, index, term } };
}
