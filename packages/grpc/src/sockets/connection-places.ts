/**
 * The connection limit of a server. At the limit, a new connection replaces an idle one, whose client loses nothing and
 * reconnects when it next has a request.
 */

/** A connection that counts towards the limit. */
export interface TrackedConnection {
  /** The client's IP address; "" when it has none. */
  readonly address: string;
  /** Since when the connection has been idle, in the clock's milliseconds; undefined while it is busy. */
  readonly idleSinceMs: number | undefined;
  /** Starts a graceful close. */
  dismiss(): void;
  /** Closes it at once. */
  destroy(): void;
}

/** What an operator should know of. */
export interface PlacesObserver {
  /** An idle connection was closed to admit a new one. */
  dismissed(address: string): void;
  /**
   * A new connection was refused: the server is full of busy connections, or this address has reached its own limit.
   */
  refused(address: string, why: "server" | "address"): void;
}

/** A limit of 0 means that there is none. */
export type ConnectionUse = Readonly<
  Record<"busy" | "busiestAddress", { readonly used: number; readonly limit: number }>
>;

export interface PlacesOptions {
  readonly max: number;
  /** The limit for one address; 0 means no separate limit. */
  readonly perAddressMax: number;
  readonly observer: PlacesObserver | undefined;
  /** Monotonic, in milliseconds. */
  readonly now: () => number;
}

/** How many idle connections are remembered from one scan of all connections. */
const candidatesMax = 256;
/** After a scan that found no idle connection, the next one waits this long. */
const lookAgainMs = 100;

export class ConnectionPlaces {
  readonly #options: PlacesOptions;
  readonly #connections: Set<TrackedConnection> = new Set();
  /** The connections that were dismissed and are not closed yet, oldest first. */
  readonly #leaving: Set<TrackedConnection> = new Set();
  readonly #perAddress: Map<string, number> = new Map();
  /** The longest idle connections at the last scan, with the longest idle one last. */
  #candidates: { readonly connection: TrackedConnection; readonly sinceMs: number }[] = [];
  #lookFromMs = Number.NEGATIVE_INFINITY;

  constructor(options: PlacesOptions) {
    this.#options = options;
  }

  get count(): number {
    return this.#connections.size;
  }

  get freeCount(): number {
    return Math.max(0, this.#options.max - this.#connections.size);
  }

  /** Idle connections give way to new ones at the server's limit, but not at that of an address. This scans all of them. */
  get use(): ConnectionUse {
    let busy = 0;
    for (const { idleSinceMs } of this.#connections) if (idleSinceMs === undefined) busy++;
    let busiest = 0;
    for (const [address, count] of this.#perAddress) if (address !== "") busiest = Math.max(busiest, count);
    const { max, perAddressMax } = this.#options;
    return { busy: { used: busy, limit: max }, busiestAddress: { used: busiest, limit: perAddressMax } };
  }

  /** Whether a new connection from `address` would be admitted. This dismisses no connection. */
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

  /** Admits a new connection, or returns false. `leave` must be called when it is closed. */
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
    // Graceful closes take time, so a burst of new connections could pile up many of them.
    if (this.#leaving.size <= Math.max(16, this.#options.max / 16)) return;
    for (const first of this.#leaving) {
      first.destroy();
      break;
    }
  }

  /** The longest idle connection, which is then the last candidate. */
  #findIdle(): TrackedConnection | undefined {
    for (let looked = false; ;) {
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

  /** Scans for idle connections. Returns false if it is too early for another scan. */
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
