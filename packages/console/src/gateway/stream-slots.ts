/**
 * Keeps watches from using up the browser's connections. Over HTTP/1.1 all tabs share six connections to a host, and
 * each watch holds one; a seventh request would wait until a tab closes.
 *
 * Tabs announce each watch that they open. A watch closes once `openMax` newer ones have been announced, and later
 * resumes from its last revision, so it misses nothing. No tab has to release anything, so a tab that crashes blocks no
 * other. Web Locks would need a secure context, which plain HTTP is not.
 */

import { pause } from "../basics/pause.js";

/** The part of `BroadcastChannel` that is used. A message is not delivered to its sender. */
export interface Channel {
  postMessage(watchId: string): void;
  addEventListener(type: "message", listener: (event: { readonly data: unknown }) => void): void;
}

const openMax = 3;
/** Between two watches that resume, over all tabs. Each then stays open long enough to catch up. */
const resumeIntervalMs = 250;
/** A watch that has not been announced for so long no longer counts as waiting. */
const rememberMs = 30_000;

interface Slot {
  readonly controller: AbortController;
  readonly newer: Set<string>;
}

export class StreamSlots {
  readonly #channel: Channel | undefined;
  readonly #open = new Map<string, Slot>();
  readonly #announcedAt = new Map<string, number>();

  /** Without a channel there is no limit, as suits HTTP/2. */
  constructor(channel: Channel | undefined) {
    this.#channel = channel;
    channel?.addEventListener("message", ({ data }) => this.#announced(String(data)));
  }

  /** Runs a watch until it ends or has to give up its connection. Returns true in the second case. */
  async run(watchId: string, signal: AbortSignal, watch: (signal: AbortSignal) => Promise<void>): Promise<boolean> {
    const controller = new AbortController();
    const abort = (): void => controller.abort();
    signal.addEventListener("abort", abort);
    if (this.#channel !== undefined) {
      this.#announced(watchId);
      this.#channel.postMessage(watchId);
      this.#open.set(watchId, { controller, newer: new Set() });
    }
    try {
      await watch(controller.signal);
    } catch (error) {
      if (!controller.signal.aborted) throw error;
    } finally {
      signal.removeEventListener("abort", abort);
      this.#open.delete(watchId);
    }
    return controller.signal.aborted;
  }

  /** How long a watch waits after giving up its connection: the more watches there are, the longer. */
  async wait(signal: AbortSignal): Promise<void> {
    const waiting = Math.min(40, Math.max(1, this.#announcedAt.size - openMax));
    await pause(waiting * resumeIntervalMs * (0.5 + Math.random()), signal);
  }

  /** For a tab that the browser is about to freeze, and that will not hear of newer watches. */
  releaseAll(): void {
    for (const { controller } of this.#open.values()) controller.abort();
  }

  #announced(watchId: string): void {
    const now = performance.now();
    this.#announcedAt.set(watchId, now);
    for (const [id, at] of this.#announcedAt) if (now - at > rememberMs) this.#announcedAt.delete(id);
    for (const { controller, newer } of this.#open.values()) {
      if (newer.add(watchId).size >= openMax) controller.abort();
    }
  }
}
