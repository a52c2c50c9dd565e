/**
 * The network between simulated machines: requests and byte streams as the members' HTTP transport sees them. A link
 * from one machine to another can be slow or cut, each direction by itself.
 *
 * Connections carry bytes in order and without gaps, as TCP does. What meets a cut link waits: it arrives when the link
 * is healed, unless the connection has ended by then. Requests each have a connection of their own, so that they may
 * overtake each other. A connection may fall silent for good, as behind a firewall that has forgotten it: nothing
 * arrives any more, and neither end is told.
 */

import { assert } from "@etcd-ts/api";
import type {
  Encode,
  Listener,
  Network,
  PeerStream,
  PostRequest,
  PostResponse,
  ServedBody,
  ServedRequest,
  StreamRequest,
} from "@etcd-ts/server/internal";
import type { Incarnation } from "./incarnation.js";
import { SimRandom } from "./random.js";
import { type Piece, SimLinks, type Wire } from "./sim-links.js";
import type { World } from "./world.js";

export interface NetworkFaults {
  /** One-way delay, milliseconds, on average. */
  readonly delayMs: number;
  /** Chance that a connection breaks at a piece of data. */
  readonly breakChance: number;
  /** Chance that a piece of data is held up for up to `holdMs`, with all that follows on its connection. */
  readonly holdChance: number;
  readonly holdMs: number;
  /** Chance that a connection falls silent at a piece of data. */
  readonly silenceChance: number;
}

export const quietNetwork: NetworkFaults = { delayMs: 1, breakChance: 0, holdChance: 0, holdMs: 0, silenceChance: 0 };

/** Members give up a stream after five seconds of silence. The rest allows for a slow clock and for dialling again. */
const silenceNoticedMs = 8000;

interface Serving {
  readonly incarnation: Incarnation;
  readonly handler: (request: ServedRequest) => void;
}

/** The head of a request or a response. */
const headBytes = 300;

/** All machines' connections. Machines are known by the host part of their URLs. */
export class SimNetworkFabric {
  /** The writes to all streams so far. On a real network each is a write to a socket. */
  streamWrites = 0;
  /** Until this time, held data may be on their way, or a silent connection may be unnoticed. Both outlast their fault. */
  disturbedUntil = 0;
  readonly world: World;
  readonly links: SimLinks;
  readonly #random: SimRandom;
  /**
   * Nothing depends on probes of a peer's time: they draw apart, so that the rest of a run is what it is without them.
   */
  readonly #probes = new SimRandom(0, "probes");
  readonly #serving = new Map<string, Serving>();
  /** Links by `from>to`. */
  readonly #cut = new Set<string>();
  /** Links on which new connections are refused, by `from>to` of the side that dials. */
  readonly #rejected = new Set<string>();
  /** Open streams, by the link over which they were dialled. */
  readonly #streams = new Map<string, Set<Stream>>();
  /** What waits for a cut link, in order. */
  readonly #waiting = new Map<string, (() => void)[]>();
  readonly #hosts = new Map<string, { readonly host: string; readonly target: string }>();
  /** The machines to which names lead instead of their own, by `from>name`. */
  readonly #resolved = new Map<string, string>();
  /** Milliseconds that are added to each delivery to or from a machine. */
  readonly #distances = new Map<string, number>();
  faults: NetworkFaults = quietNetwork;

  constructor(world: World, random: SimRandom) {
    this.world = world;
    this.#random = random;
    this.links = new SimLinks(random);
  }

  /** Stops what goes from one machine to the other; the way back stays as it is. */
  cut(from: string, to: string): void {
    this.#cut.add(`${from}>${to}`);
  }

  /** Lets through again what goes from one machine to the other. */
  join(from: string, to: string): void {
    const link = `${from}>${to}`;
    if (!this.#cut.delete(link)) return;
    const waiting = this.#waiting.get(link) ?? [];
    this.#waiting.delete(link);
    for (const resend of waiting) resend();
  }

  /**
   * Resets the streams that one machine has dialled to the other and refuses its new connections, as a firewall or a
   * stopped proxy does. Connections in the other direction stay as they are.
   */
  reject(from: string, to: string): void {
    const link = `${from}>${to}`;
    this.#rejected.add(link);
    for (const stream of this.#streams.get(link) ?? []) stream.break();
  }

  /** Ends `reject`. */
  accept(from: string, to: string): void {
    this.#rejected.delete(`${from}>${to}`);
  }

  /** From now on, new connections from one machine to a name arrive at another machine, as DNS decides. */
  resolve({ at, name, to }: { readonly at: string; readonly name: string; readonly to: string }): void {
    this.#resolved.set(`${at}>${name}`, to);
  }

  /** Adds this delay to all that a machine sends or gets, until it is set again. */
  setDistance(host: string, delayMs: number): void {
    this.#distances.set(host, delayMs);
  }

  isCut(from: string, to: string): boolean {
    return this.#cut.size > 0 && this.#cut.has(`${from}>${to}`);
  }

  heal(): void {
    this.#cut.clear();
    this.#rejected.clear();
    this.links.clear();
    const waiting = [...this.#waiting.values()].flat();
    this.#waiting.clear();
    for (const resend of waiting) resend();
  }

  /** The network of one incarnation on a machine. */
  connect(host: string, incarnation: Incarnation): Network {
    return {
      post: (request) => this.#post(host, incarnation, request),
      openStream: (request) => this.#openStream(host, incarnation, request),
      serve: (url, handler): Promise<Listener> => {
        const served = this.#address(url).host;
        this.#serving.set(served, { incarnation, handler });
        return Promise.resolve({
          close: () => {
            if (this.#serving.get(served)?.incarnation === incarnation) this.#serving.delete(served);
            return Promise.resolve();
          },
        });
      },
    };
  }

  /** Delivers over a link, never before `notBefore`; returns when that will be if the link is not cut. */
  deliver(from: string, to: string, notBefore: number, action: () => void, random: SimRandom = this.#random): number {
    if (this.isCut(from, to)) {
      const link = `${from}>${to}`;
      const waiting = this.#waiting.get(link) ?? [];
      if (waiting.length === 0) this.#waiting.set(link, waiting);
      waiting.push(() => this.deliver(from, to, notBefore, action, random));
      return notBefore;
    }
    const { delayMs, holdChance, holdMs } = this.faults;
    const hold = holdChance > 0 && random.chance(holdChance) ? random.fraction() * holdMs : 0;
    const distance = (this.#distances.get(from) ?? 0) + (this.#distances.get(to) ?? 0);
    const arrivesAt = Math.max(notBefore, this.world.now + 0.05 + random.exponential(delayMs) + hold + distance);
    if (hold > 0) this.disturbedUntil = Math.max(this.disturbedUntil, arrivesAt);
    this.world.schedule(arrivesAt - this.world.now, action);
    return arrivesAt;
  }

  breaks(random: SimRandom = this.#random): boolean {
    const { breakChance } = this.faults;
    return breakChance > 0 && random.chance(breakChance);
  }

  /** Runs `send` unless nothing arrives over this connection any more. It gets the earliest time of arrival. */
  carry(wire: Wire, piece: Piece, send: (notBefore: number) => void): void {
    const { silenceChance } = this.faults;
    const notBefore = wire.isSilent ? 0 : this.links.pass(wire, piece, this.world.now);
    if ((silenceChance > 0 && this.#random.chance(silenceChance)) || notBefore === Number.POSITIVE_INFINITY) {
      wire.isSilent = true;
      this.disturbedUntil = Math.max(this.disturbedUntil, this.world.now + silenceNoticedMs);
    }
    if (!wire.isSilent) send(notBefore);
  }

  #address(url: string): { readonly host: string; readonly target: string } {
    let known = this.#hosts.get(url);
    if (known === undefined) {
      const { host, pathname, search } = new URL(url);
      known = { host, target: pathname + search };
      this.#hosts.set(url, known);
    }
    return known;
  }

  #serverAt(host: string, caller: string): Serving | undefined {
    if (this.#rejected.size > 0 && this.#rejected.has(`${caller}>${host}`)) return undefined;
    const serving = this.#serving.get(this.#resolved.get(`${caller}>${host}`) ?? host);
    return serving?.incarnation.alive === true ? serving : undefined;
  }

  #post(from: string, caller: Incarnation, request: PostRequest): Promise<PostResponse> {
    return new Promise((resolve, reject) => {
      const { host: to, target } = this.#address(request.url);
      const exchange = new Exchange(caller, resolve, reject);
      const wire: Wire = { isSilent: false };
      if (request.timeoutMs > 0) exchange.timer = caller.schedule(request.timeoutMs, () => exchange.fail("timeout"));
      request.signal?.addEventListener("abort", () => exchange.fail(String(request.signal?.reason)));
      const random = target === "/raft/probing" ? this.#probes : this.#random;
      const sendBack = (action: () => void, bodyBytes = 0): void =>
        this.carry(wire, { from: to, to: from, bytes: headBytes + bodyBytes }, (notBefore) => {
          this.deliver(to, from, notBefore, action, random);
        });
      const ask = (): void => {
        const server = this.#serverAt(to, from);
        if (server === undefined || this.breaks(random)) return sendBack(() => exchange.fail("connection refused"));
        server.incarnation.onDeath(() => sendBack(() => exchange.fail("connection reset")));
        server.incarnation.schedule(0, () => {
          const isOpen = (): boolean => !exchange.settled && caller.alive;
          const body = (): AsyncIterable<Uint8Array> =>
            this.#bodyOf(request.body, { from, to, wire, isOpen, reader: server.incarnation });
          const showLife = (): void =>
            sendBack(() => {
              if (isOpen()) caller.run(() => request.onSign?.());
            });
          server.handler({
            ...servedRequest(request, target, from, body, (status, headers, body) => {
              if (!server.incarnation.alive) return;
              sendBack(() => exchange.succeed({ status, headers, body }), body.length);
            }),
            showLife,
          });
        });
      };
      this.carry(
        wire,
        { from, to, bytes: headBytes },
        (notBefore) => void this.deliver(from, to, notBefore, ask, random),
      );
    });
  }

  /** A request's body as it comes in, piece by piece; it breaks off when the sender goes away. */
  async *#bodyOf(
    body: PostRequest["body"],
    way: {
      readonly from: string;
      readonly to: string;
      readonly wire: Wire;
      readonly reader: Incarnation;
      isOpen(): boolean;
    },
  ): AsyncGenerator<Uint8Array> {
    if (body === undefined) return;
    for await (const piece of body instanceof Uint8Array ? [body] : body) {
      const bytes = piece.slice();
      await new Promise<void>((resolve, reject) => {
        const arrive = (): void => {
          const isLost = !way.isOpen() || (!(body instanceof Uint8Array) && this.breaks());
          way.reader.schedule(0, () => (isLost ? reject(new Error("connection reset")) : resolve()));
        };
        const { from, to, wire } = way;
        this.carry(
          wire,
          { from, to, bytes: bytes.length },
          (notBefore) => void this.deliver(from, to, notBefore, arrive),
        );
      });
      yield bytes;
    }
  }

  #track(link: string, stream: Stream): void {
    const open = [...(this.#streams.get(link) ?? [])].filter((each) => !each.isOver);
    this.#streams.set(link, new Set([...open, stream]));
  }

  #openStream(from: string, caller: Incarnation, request: StreamRequest): Promise<PeerStream> {
    return new Promise((resolve, reject) => {
      const { host: to, target } = this.#address(request.url);
      const exchange = new Exchange<PeerStream>(caller, resolve, reject);
      exchange.timer = caller.schedule(request.timeoutMs, () => exchange.fail("timeout"));
      this.deliver(from, to, 0, () => {
        const server = this.#serverAt(to, from);
        if (server === undefined || this.breaks()) {
          this.deliver(to, from, 0, () => exchange.fail("connection refused", "ECONNREFUSED"));
          return;
        }
        server.incarnation.schedule(0, () => {
          const stream = new Stream(this, { from: to, to: from, sender: server.incarnation, receiver: caller });
          this.#track(`${from}>${to}`, stream);
          // A caller that gave up meanwhile closes what it gets.
          const sendBack = (status: number, headers: Readonly<Record<string, string>>): void =>
            stream.begin(() => {
              if (exchange.settled) stream.break();
              else exchange.succeed(stream.receiving(status, headers));
            });
          server.handler({
            ...servedRequest({ ...request, responseBytesMax: 0 }, target, from, noBody, (status, headers) => {
              sendBack(status, headers);
              stream.end();
            }),
            openBody: (status, headers, silenceMsMax = Number.POSITIVE_INFINITY) => {
              sendBack(status, headers);
              return stream.sending(silenceMsMax);
            },
          });
        });
      });
    });
  }
}

/** A request that waits for its response. */
class Exchange<T> {
  readonly #caller: Incarnation;
  readonly #resolve: (value: T) => void;
  readonly #reject: (error: Error) => void;
  settled = false;
  timer: { cancel(): void } | undefined;

  constructor(caller: Incarnation, resolve: (value: T) => void, reject: (error: Error) => void) {
    this.#caller = caller;
    this.#resolve = resolve;
    this.#reject = reject;
  }

  succeed(value: T): void {
    this.#settle(() => this.#resolve(value));
  }

  /** `code` is the operating system's name of the failure. */
  fail(why: string, code?: string): void {
    this.#settle(() => this.#reject(Object.assign(new Error(why), { code })));
  }

  #settle(action: () => void): void {
    if (this.settled) return;
    this.settled = true;
    this.timer?.cancel();
    this.#caller.schedule(0, action);
  }
}

/** Bytes a connection takes before its reader has read them. */
const unreadBytesMax = 1 << 20;

interface StreamEnds {
  readonly from: string;
  readonly to: string;
  readonly sender: Incarnation;
  readonly receiver: Incarnation;
}

/** One response body that stays open: bytes in order from the serving side to the dialling one. */
class Stream {
  readonly #fabric: SimNetworkFabric;
  readonly #ends: StreamEnds;
  #arrivesAt = 0;
  readonly #underWay: (() => void)[] = [];
  /** One function for all arrivals: they are most of what happens in a run. */
  readonly #arrived = (): void => {
    const first = this.#underWay.shift();
    if (!this.#broken) first?.();
  };
  readonly #wire: Wire = { isSilent: false };
  #sendingEnded = false;
  #broken = false;
  #unreadBytes = 0;
  #readBytes = 0;
  #blocked = false;
  #onData: ((chunk: Uint8Array) => void) | undefined;
  #onEnd: ((error: Error | undefined) => void) | undefined;
  /** What arrived before the reader began. */
  #early: (() => void)[] | undefined = [];
  #onClose: (() => void) | undefined;
  #onDrain: (() => void) | undefined;

  constructor(fabric: SimNetworkFabric, ends: StreamEnds) {
    this.#fabric = fabric;
    this.#ends = ends;
    ends.sender.onDeath(() => this.break());
    ends.receiver.onDeath(() => this.break());
  }

  get isOver(): boolean {
    return this.#broken || this.#sendingEnded;
  }

  /** Sends the head of the response. */
  begin(arrived: () => void): void {
    this.#deliver(() => this.#ends.receiver.run(arrived));
  }

  sending(silenceMsMax: number): ServedBody {
    const write = (bytes: Uint8Array): boolean => {
      const wasBlocked = this.#blocked;
      const isTaken = this.#write(bytes.slice());
      if (!isTaken && !wasBlocked) this.#watchTaking(silenceMsMax);
      return isTaken;
    };
    return {
      write,
      writeEncoded: (sizeBytesMax, encode) => write(encoded(sizeBytesMax, encode)),
      onDrain: (callback) => {
        this.#onDrain = callback;
      },
      onClose: (callback) => {
        this.#onClose = callback;
      },
      end: () => this.end(),
    };
  }

  receiving(status: number, headers: Readonly<Record<string, string>>): PeerStream {
    return {
      status,
      headers,
      start: (onData, onEnd) => {
        this.#onData = onData;
        this.#onEnd = onEnd;
        const early = this.#early ?? [];
        this.#early = undefined;
        for (const action of early) action();
      },
      close: () => this.break(),
    };
  }

  /** Ends it behind what was written. */
  end(): void {
    if (this.#sendingEnded || this.#broken || !this.#ends.sender.alive) return;
    this.#sendingEnded = true;
    this.#deliver(() => this.#arrive(() => this.#onEnd?.(undefined)));
  }

  /** What is under way is lost; both ends learn of it, each when its machine runs and the link works. */
  break(): void {
    if (this.#broken) return;
    this.#broken = true;
    const { from, to, sender, receiver } = this.#ends;
    if (this.#wire.isSilent) return;
    const reset = (): void => {
      receiver.schedule(0, () => {
        if (!this.#sendingEnded) this.#onEnd?.(new Error("connection reset"));
      });
    };
    if (receiver.alive) this.#fabric.deliver(from, to, 0, reset);
    if (sender.alive) this.#fabric.deliver(to, from, 0, () => sender.schedule(0, () => this.#onClose?.()));
  }

  /** Closes it when the reader takes nothing for so long. */
  #watchTaking(silenceMsMax: number): void {
    const { sender } = this.#ends;
    const readBytes = this.#readBytes;
    sender.schedule(silenceMsMax, () => {
      if (!this.#blocked || this.#broken) return;
      if (this.#readBytes > readBytes) return this.#watchTaking(silenceMsMax);
      this.break();
      // Over a silent connection nobody else tells.
      if (this.#wire.isSilent) this.#onClose?.();
    });
  }

  #write(bytes: Uint8Array): boolean {
    if (this.#sendingEnded || this.#broken || !this.#ends.sender.alive) return true;
    if (this.#fabric.breaks()) {
      this.break();
      return true;
    }
    this.#fabric.streamWrites++;
    this.#unreadBytes += bytes.length;
    this.#deliver(() => this.#arrive(() => this.#read(bytes)), bytes.length);
    this.#blocked = this.#unreadBytes > unreadBytesMax;
    return !this.#blocked;
  }

  #read(bytes: Uint8Array): void {
    this.#unreadBytes -= bytes.length;
    this.#readBytes += bytes.length;
    if (this.#blocked && this.#unreadBytes < unreadBytesMax / 2) {
      this.#blocked = false;
      this.#ends.sender.schedule(0, () => this.#onDrain?.());
    }
    this.#onData?.(bytes);
  }

  #deliver(action: () => void, bytes = 0): void {
    const { from, to } = this.#ends;
    // Pieces that waited for a cut link may overtake each other: each arrival delivers the first that is under way.
    this.#fabric.carry(this.#wire, { from, to, bytes }, (notBefore) => {
      this.#underWay.push(action);
      this.#arrivesAt = this.#fabric.deliver(from, to, Math.max(this.#arrivesAt, notBefore), this.#arrived);
    });
  }

  #arrive(action: () => void): void {
    this.#ends.receiver.run(() => {
      if (this.#broken) return;
      if (this.#early === undefined) action();
      else this.#early.push(action);
    });
  }
}

/** As on a real connection, the encoder gets memory that is not zeroed, and begins behind the head of a chunk. */
function encoded(sizeBytesMax: number, encode: Encode): Uint8Array {
  const offset = 10;
  const target = new Uint8Array(offset + sizeBytesMax).fill(0xa5);
  const end = encode(target, offset);
  assert(end > offset, "an empty chunk would end the body");
  assert(end <= target.length, "the data have no more than their announced size");
  return target.subarray(offset, end);
}

function servedRequest(
  request: PostRequest,
  target: string,
  from: string,
  body: () => AsyncIterable<Uint8Array>,
  sendBack: (status: number, headers: Readonly<Record<string, string>>, body: Uint8Array) => void,
): ServedRequest {
  let trailers: ReturnType<ServedRequest["trailers"]> | undefined;
  return {
    method: request.method,
    target,
    headers: request.headers,
    remoteAddress: from,
    body,
    trailers: () => {
      trailers ??= request.trailers?.() ?? {};
      return trailers;
    },
    showLife: () => {},
    respond: (status, headers, body) => {
      sendBack(status, headers, typeof body === "string" ? new TextEncoder().encode(body) : body.slice());
    },
    openBody: (status, headers) => {
      sendBack(status, headers, new Uint8Array(0));
      return { write: () => true, onDrain: () => {}, onClose: () => {}, end: () => {} };
    },
  };
}

async function* noBody(): AsyncGenerator<Uint8Array> {}
