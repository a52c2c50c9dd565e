/** Watches: every event once, in order, whatever happens to the watcher. */

import type { Bug } from "../bug.js";
import { alone, lagging, slowWatchers } from "../recorded-runs.js";

export const watchBugs: readonly Bug[] = [
  {
    name: "progress-overtakes",
    history: "etcd 15220: a requested progress notification overtakes events",
    file: "store/src/watch/watch-hub.ts",
    find: "for (const watcher of stream.watchers()) if (!isCurrent(watcher, current)) return;",
    replace: "",
    replay: { seed: 5, overrides: { ...alone, watchSyncRevisions: 1 } },
  },
  {
    name: "victim-skipped",
    history: "etcd 17529: a slow watcher that missed events goes on without them",
    file: "store/src/watch/watch-hub.ts",
    find: "if (watcher.minRevision <= current) this.#becomeWaiting(watcher); else this.#becomeSynced(watcher);",
    replace: "this.#becomeSynced(watcher);",
    replay: { seed: 1, overrides: { ...slowWatchers } },
  },
  {
    name: "victim-batch-dropped",
    history: "etcd PR 21443: the events that a watcher of a full stream was to get are replaced by later ones",
    file: "store/src/watch/watch-hub.ts",
    find: "stream.addVictim(watcher, batch);",
    replace: "stream.addVictim(watcher, { ...batch, events: batch.events.slice(-1) });",
    replay: { seed: 5, overrides: { ...slowWatchers } },
  },
  {
    name: "compacted-watcher-silent",
    history: "etcd 17529: a watcher that compaction has passed is not notified",
    file: "store/src/watch/watch-hub.ts",
    find: "if (watcher.minRevision < oldest) {",
    replace: "if (watcher.minRevision < oldest && ((watcher.minRevision = compacted), false)) {",
    replay: { seed: 1, overrides: { ...slowWatchers } },
  },
  {
    name: "watch-off-by-one",
    history: "etcd PR 15274: events at the start revision come again after catching up",
    file: "store/src/watch/watch-hub.ts",
    find: "watcher.minRevision = next;",
    replace: "watcher.minRevision = next - 1;",
    replay: { seed: 1, overrides: { ...slowWatchers } },
  },
  {
    name: "watch-splits-revision",
    history: "api guarantees, Atomic: the events of one revision come in two responses",
    file: "store/src/watch/watch-hub.ts",
    find: "const isNewRevision = rowMain !== main;",
    replace: "const isNewRevision = true;",
    replay: { seed: 9, overrides: { ...slowWatchers } },
  },
  {
    name: "future-watch-early",
    history: "etcd 20221: a watch from a future revision gets events from before it",
    file: "store/src/watch/watch-hub.ts",
    find: "watcher.minRevision = Math.max(current + 1, spec.startRevision);",
    replace: "watcher.minRevision = current + 1;",
    replay: { seed: 1, overrides: { ...alone } },
  },
  {
    name: "watchers-not-restored",
    history: "etcd PR 9281: watchers miss what a received snapshot brought",
    file: "store/src/watch/watch-hub.ts",
    find: "if (watcher.minRevision > current) continue;",
    replace: "continue;",
    replay: {
      seed: 18,
      overrides: { ...lagging, faults: ["isolate"] },
    },
  },
  {
    name: "restored-watchers-replay",
    history: "etcd 15271: after a received snapshot watchers get old events again",
    file: "store/src/watch/watch-hub.ts",
    find: "watcher.minRevision = Math.max(watcher.minRevision, this.#revision + 1);",
    replace: "watcher.minRevision = Math.max(watcher.startRevision, this.#source.compactRevision(), 1);",
    replay: {
      seed: 18,
      overrides: { ...lagging, faults: ["isolate"] },
    },
  },
];
