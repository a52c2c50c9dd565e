import type { OverloadKind } from "@etcd-ts/api";
import { exponentialBounds } from "./histogram.js";
import { LabelledHistograms, LabelledNumbers } from "./labelled.js";

/** Each series is labelled with the name of its queue; see scheduler/limits.ts. */
export class QueueMetrics {
  readonly depth: LabelledNumbers = new LabelledNumbers();
  readonly rejections: LabelledNumbers = new LabelledNumbers();
  readonly waitSeconds: LabelledHistograms = new LabelledHistograms(exponentialBounds(0.001, 4, 8));
  /** These two are labelled with the kind of call instead. */
  readonly overloadRefusals: LabelledNumbers = new LabelledNumbers();
  readonly overloadedAtMs: Map<OverloadKind, number> = new Map();
  /** The refusals that show an overloaded event loop: those of calls with a usual deadline, except sign-ins. */
  eventLoopRefusals = 0;
}
