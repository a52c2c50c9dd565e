/**
 * Watchers that are behind, and the round in which some of them read history together. A round reads from the lowest
 * revision that one of them wants, and the next begins when it is over. So the hub has two queues: in a single one, a
 * watcher that is a few revisions behind would wait for another's replay of all history, and could be compacted meanwhile.
 */

import type { Watcher } from "./watcher.js";
import { WatcherGroup } from "./watcher-group.js";

export class CatchUpQueue {
  /** The watchers of the current round, and their index. */
  readonly round: Set<Watcher> = new Set();
  readonly group: WatcherGroup = new WatcherGroup();
  /**
   * The row at which the round's last step stopped, if that was within a revision. The events collected so far are
   * kept.
   */
  within: { readonly main: number; readonly sub: number } | undefined = undefined;
  /** The round does not search the index for its rows again before it has reached this revision. */
  scansUntil = 0;
  /** In the order they will be taken. */
  readonly #waiting = new Set<Watcher>();

  get isEmpty(): boolean {
    return this.round.size === 0 && this.#waiting.size === 0;
  }

  add(watcher: Watcher): void {
    this.#waiting.add(watcher);
  }

  /** Does nothing for a watcher that is not here. */
  delete(watcher: Watcher): void {
    if (this.round.delete(watcher)) this.group.delete(watcher);
    else this.#waiting.delete(watcher);
  }

  /** Starts a round when the last one is over. */
  fillRound(watchersMax: number): void {
    if (this.round.size > 0) return;
    this.within = undefined;
    this.scansUntil = 0;
    for (const watcher of this.#waiting) {
      if (this.round.size >= watchersMax) return;
      this.#waiting.delete(watcher);
      watcher.state = "syncing";
      this.round.add(watcher);
      this.group.add(watcher);
    }
  }
}
