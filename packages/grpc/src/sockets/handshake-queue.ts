/**
 * The TLS handshakes that wait during a burst of connections. The kernel's backlog serves the oldest connection first, whose
 * client is about to give up if more arrive than can be served. Accepting costs little, so it goes first, and the handshakes
 * wait here instead. Once a client has waited in vain, the newest goes first until none is left. Nobody is refused.
 */

/** A client that leaves sooner has a short timeout, or has found another server, as gRPC's Go client does after 250 ms. */
const patienceMsMin = 1000;
/** While connections keep arriving, one handshake begins in this many iterations. */
const iterationsPerHandshakeMax = 16;
/** While the addresses have this many handshakes waiting on average, that of a further address passes them. */
const crowdMin = 4;
/** Node reads the end of a socket's input in the iteration after its last bytes. */
const iterationsMin = 2;

export interface HandshakeQueuePorts {
  now(): number;
  /** Runs `callback` at the end of this iteration, or of the next one if called from there. */
  defer(callback: () => void): void;
  /** How many connections may wait. At that number a handshake begins in each iteration, so the rest stays in the backlog. */
  waitingMax(): number;
}

interface Waiting {
  readonly sinceMs: number;
  readonly iteration: number;
  /** It is undefined once the handshake has begun, or the client has gone. */
  begin: (() => void) | undefined;
}

export class HandshakeQueue {
  readonly #ports: HandshakeQueuePorts;
  /** Addresses take turns, so that a probe from another machine gets through. Each list has the oldest first. */
  readonly #byAddress = new Map<string, Waiting[]>();
  /** These are in `#byAddress` too. */
  readonly #passing: Waiting[] = [];
  #count = 0;
  #isRunning = false;
  #iteration = 0;
  #acceptedIn = -1;
  #begunIn = 0;
  #isNewestFirst = false;

  constructor(ports: HandshakeQueuePorts) {
    this.#ports = ports;
  }

  get isEmpty(): boolean {
    return this.#count === 0;
  }

  /** To be called for each new connection. */
  accepted(): void {
    this.#acceptedIn = this.#iteration;
  }

  /** Returns the function to call when the connection has closed. */
  add(address: string, begin: () => void): () => void {
    const waiting: Waiting = { sinceMs: this.#ports.now(), iteration: this.#iteration, begin };
    if (this.#byAddress.get(address)?.push(waiting) === undefined) {
      if (this.#count >= crowdMin * Math.max(1, this.#byAddress.size)) this.#passing.push(waiting);
      this.#byAddress.set(address, [waiting]);
    }
    this.#count++;
    if (!this.#isRunning) this.#ports.defer(this.#onIterationEnd);
    this.#isRunning = true;
    return () => {
      if (waiting.begin === undefined) return;
      waiting.begin = undefined;
      this.#count--;
      this.#isNewestFirst ||= this.#ports.now() - waiting.sinceMs >= patienceMsMin;
    };
  }

  readonly #onIterationEnd = (): void => {
    const isAccepting = this.#acceptedIn === this.#iteration++;
    const excess = this.#count - this.#ports.waitingMax();
    const isDue = !isAccepting || excess >= 0 || this.#iteration - this.#begunIn >= iterationsPerHandshakeMax;
    const passing = this.#take(this.#passing);
    if (passing !== undefined) this.#begin(passing);
    else if (isDue) this.#beginNext();
    // Several clients may have sent their hello in one iteration.
    if (excess > 0) this.#beginNext();
    this.#isRunning = this.#count > 0;
    if (this.#isRunning) return this.#ports.defer(this.#onIterationEnd);
    this.#byAddress.clear();
    this.#passing.length = 0;
    this.#isNewestFirst = false;
  };

  #beginNext(): void {
    for (const [address, list] of this.#byAddress) {
      const waiting = this.#take(list);
      if (list.length === 0 || waiting !== undefined) this.#byAddress.delete(address);
      if (waiting === undefined) continue;
      if (list.length > 0) this.#byAddress.set(address, list);
      this.#begunIn = this.#iteration;
      return this.#begin(waiting);
    }
  }

  #begin(waiting: Waiting): void {
    const { begin } = waiting;
    waiting.begin = undefined;
    this.#count--;
    begin?.();
  }

  #take(list: Waiting[]): Waiting | undefined {
    while (list.length > 0 && list[0]?.begin === undefined) list.shift();
    const isReady = ({ begin, iteration }: Waiting): boolean =>
      begin !== undefined && this.#iteration - iteration >= iterationsMin;
    const at = this.#isNewestFirst ? list.findLastIndex(isReady) : list.findIndex(isReady);
    return at < 0 ? undefined : list.splice(at, 1)[0];
  }
}
