/**
 * The places a server has for connections. When all are taken, a newcomer gets that of a connection on which nothing is
 * under way: the client behind it loses nothing, and comes again when it wants something.
 */

/** A connection that has a place. */
export interface TrackedConnection {
  /** The client's IP address; "" when it has none. */
  readonly address: string;
  /** Since when nothing has been under way, in the clock's milliseconds; undefined while something is. */
  readonly idleSinceMs: number | undefined;
  /** Says goodbye; the connection is closed soon. */
  dismiss(): void;
  /** Closes it at once. */
  destroy(): void;
}

/** What an operator should know of. */
export interface PlacesObserver {
  /** An idle connection had to give way. */
  dismissed(address: string): void;
  /** A newcomer was turned away: all places are taken by busy connections, or this address has its share. */
  refused(address: string, why: "server" | "address"): void;
}

export interface PlacesOptions {
  readonly max: number;
  /** For one address; 0 = as many as there are. */
  readonly perAddressMax: number;
  readonly observer: PlacesObserver | undefined;
  /** Monotonic, in milliseconds. */
  readonly now: () => number;
}

/** How many idle connections are remembered from one look at all. */
const candidatesMax = 256;
/** When a look has found none, the next one comes this much later. */
const lookAgainMs = 100;

export class ConnectionPlaces {
  readonly #options: PlacesOptions;
  readonly #connections: Set<TrackedConnection> = new Set();
  /** Those that were dismissed and are not closed yet, the first of them first. */
  readonly #leaving: Set<TrackedConnection> = new Set();
  readonly #perAddress: Map<string, number> = new Map();
  /** The longest idle ones at the last look, the longest last. */
  #candidates: { readonly connection: TrackedConnection; readonly sinceMs: number }[] = [];
  #lookFromMs = Number.NEGATIVE_INFINITY;

  constructor(options: PlacesOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.#connections.size;
  }

  /** Whether a newcomer from `address` would get a place; nobody is dismissed for the question. */
  mayTake(address: string): boolean {
    const { max, perAddressMax, observer } = this.#options;
    if (perAddressMax > 0 && address !== "" && (this.#perAddress.get(address) ?? 0) >= perAddressMax) {
      observer?.refused(address, "address");
      return false;
    }
    if (this.#connections.size - this.#leaving.size < max || this.#findIdle() !== undefined) return true;
    observer?.refused(address, "server");
    return false;
  }

  /** Gives a place to a newcomer; false when there is none. It must `leave` when it is closed. */
  take(connection: TrackedConnection): boolean {
    const { address } = connection;
    if (!this.mayTake(address)) return false;
    if (this.#connections.size - this.#leaving.size >= this.#options.max) this.#dismissOne();
    this.#connections.add(connection);
    this.#perAddress.set(address, (this.#perAddress.get(address) ?? 0) + 1);
    return true;
  }

  leave(connection: TrackedConnection): void {
    if (!this.#connections.delete(connection)) return;
    this.#leaving.delete(connection);
    const left = (this.#perAddress.get(connection.address) ?? 1) - 1;
    if (left === 0) this.#perAddress.delete(connection.address);
    else this.#perAddress.set(connection.address, left);
  }

  #dismissOne(): void {
    const connection = this.#findIdle();
    if (connection === undefined) return;
    this.#candidates.pop();
    this.#leaving.add(connection);
    this.#options.observer?.dismissed(connection.address);
    connection.dismiss();
    // Goodbyes take time, of which a crowd of newcomers could make much.
    if (this.#leaving.size <= Math.max(16, this.#options.max / 16)) return;
    for (const first of this.#leaving) {
      first.destroy();
      break;
    }
  }

  /** The longest idle connection, which is then the last candidate. */
  #findIdle(): TrackedConnection | undefined {
    for (let looked = false; ; ) {
      const candidate = this.#candidates.at(-1);
      if (candidate === undefined) {
        if (looked || !this.#look()) return undefined;
        looked = true;
      } else {
        const { connection, sinceMs } = candidate;
        if (this.#connections.has(connection) && !this.#leaving.has(connection) && connection.idleSinceMs === sinceMs)
          return connection;
        this.#candidates.pop();
      }
    }
  }

  /** False when it is too early for another look. */
  #look(): boolean {
    const nowMs = this.#options.now();
    if (nowMs < this.#lookFromMs) return false;
    for (const connection of this.#connections) {
      const sinceMs = connection.idleSinceMs;
      if (sinceMs !== undefined && !this.#leaving.has(connection)) this.#candidates.push({ connection, sinceMs });
    }
    this.#candidates.sort((left, right) => right.sinceMs - left.sinceMs);
    if (this.#candidates.length === 0) this.#lookFromMs = nowMs + lookAgainMs;
    this.#candidates = this.#candidates.slice(-candidatesMax);
    return true;
  }
}
