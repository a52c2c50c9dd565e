/**
 * The world as the ported part of the server sees it. `platform/` implements these ports over Node; the simulator
 * implements them over virtual time. Nothing outside `platform/` and `main.ts` may reach the world another way.
 */

import type { TimeBudget } from "@etcd-ts/grpc";
import type { Database, DatabaseOptions } from "./database.js";
import type { JwtKey, JwtOptions } from "./jwt-key.js";

/** A timer that can be cancelled; cancelling a fired timer does nothing. */
export interface Timer {
  cancel(): void;
}

export interface Clock {
  /** Returns monotonic milliseconds, with a fraction. Use it to order events and to measure durations. */
  now(): number;
  /** Wall time in milliseconds since the Unix epoch; for display and id seeds only. */
  wallTime(): number;
  /** Runs `callback` once after `delayMs`. */
  setTimer(delayMs: number, callback: () => void): Timer;
  /**
   * Runs `callback` after the I/O events of this event-loop iteration, before timers. A peer's message may count as an
   * iteration by itself.
   */
  defer(callback: () => void): void;
  /** Works like `defer`, but after all that is deferred in the iteration has run and its responses have been written. */
  deferLast?(callback: () => void): void;
  /** Whether the event loop has lately spent much of its time waiting for a core. */
  isShortOfCpu?(): boolean;
  /** For how long in all the event loop has had nothing to do. */
  idleMs?(): number;
  /** That of the event loop. Without it, a member's scheduler makes its own. */
  readonly budget?: TimeBudget | undefined;
}

export interface Random {
  /** A uniform integer in [0, bound). bound ≤ 2^32. */
  integer(bound: number): number;
  bytes(length: number): Uint8Array;
}

/** How a file is opened. `append` and `write` create it when missing (mode 0600); `read` does not. */
export type OpenMode = "read" | "write" | "append";

/**
 * An open file. Offsets and lengths are bytes. Every method may reject with `DiskError`; after a failed `sync`, what
 * was written since the last good one is in an unknown state, and the caller must stop the member.
 */
export interface DiskFile {
  read(offset: number, length: number): Promise<Uint8Array>;
  /** Fills `target`, blocking the loop, and returns how many bytes that were: fewer at the end of the file. */
  readNow?(offset: number, target: Uint8Array): number;
  /** Writes all of `bytes` at `offset`. The bytes must not change until the promise settles. */
  write(offset: number, bytes: readonly Uint8Array[]): Promise<void>;
  /**
   * `write` and `syncData` in one step, synchronously in the loop. Only for a member that is the only voter and whose
   * disk is fast; blocks the loop for the duration of the fdatasync.
   */
  writeAndSyncNow(offset: number, bytes: readonly Uint8Array[]): void;
  /** `write` and `syncData` in one step off the loop. */
  writeAndSync(offset: number, bytes: readonly Uint8Array[]): Promise<void>;
  /** Makes the written data durable, as fdatasync does. */
  syncData(): Promise<void>;
  truncate(length: number): Promise<void>;
  /** Writes zeros over [offset, offset + length), off the loop, so that later writes need no allocation. */
  zero(offset: number, length: number): Promise<void>;
  size(): Promise<number>;
  close(): Promise<void>;
}

/**
 * A file is `removed` if its path leads to no file or to another one, and `truncated` if it is shorter than at an
 * earlier check.
 */
export type FileState = "in place" | "removed" | "truncated";

/** An advisory lock on a file; released by `release` or by the end of the process, however it ends. */
export interface DiskLock {
  /**
   * What others have done to the locked file. "in place" may be reused for `maxAgeMs`. `keptBytes`: the length to which
   * the holder itself truncates the file. Absent where no other process can change the files.
   */
  state?(maxAgeMs: number, keptBytes?: number): FileState;
  release(): Promise<void>;
}

/** Whether the locked file is still at its path. If not, its directory may now be another one, such as a restored one. */
export function isInPlace(lock: DiskLock): boolean {
  return lock.state?.(0) !== "removed";
}

/**
 * Receives the milliseconds that the disk took for a synced write of `bytes`, excluding time in queues and the event
 * loop.
 */
export type OnSynced = (bytes: number, writeMs: number, syncMs: number) => void;

export interface Disk {
  /**
   * Called for every `writeAndSync` and `writeAndSyncNow`, where there is a real disk. There is one listener at a time.
   */
  onSynced?: OnSynced;
  open(path: string, mode: OpenMode): Promise<DiskFile>;
  /** Whole file, or undefined when it does not exist. */
  readFile(path: string): Promise<Uint8Array | undefined>;
  /** Names in a directory, sorted; empty when the directory does not exist. */
  list(path: string): Promise<readonly string[]>;
  /** A path that ends in `/.` exists only if it names a directory. */
  exists(path: string): Promise<boolean>;
  /** Permission bits of a path, e.g. 0o700. */
  mode(path: string): Promise<number>;
  /** Free bytes on the disk of a directory; undefined where that is unknown. */
  freeBytes?(path: string): number | undefined;
  /** The size of the disk of a directory; undefined where that is unknown. */
  totalBytes?(path: string): number | undefined;
  /** The number of the device that holds a directory; undefined where that is unknown. */
  device?(path: string): number | undefined;
  /**
   * Creates the directory and its parents with mode 0700, durably: their names are synced, and those of the last two
   * even if they existed.
   */
  makeDirectory(path: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Makes a hard link. Only a real disk has them. */
  link?(existing: string, path: string): Promise<void>;
  /** Removes a file or a directory tree; missing is not an error. */
  remove(path: string): Promise<void>;
  /** Makes created, renamed and removed names of a directory durable. */
  syncDirectory(path: string): Promise<void>;
  /**
   * Takes the lock without waiting; undefined when another process holds it. A shared lock excludes only the others, and
   * needs no permission to write: its file must exist.
   */
  lock(path: string, options?: { readonly isShared: boolean }): Promise<DiskLock | undefined>;
}

/** Explains the error codes that an operator may meet. */
const meanings: Readonly<Record<string, string>> = {
  ENOSPC: "no space left on device",
  EDQUOT: "disk quota exceeded",
  EIO: "input/output error",
  EROFS: "read-only file system",
  EACCES: "permission denied",
  EPERM: "operation not permitted",
  ENOENT: "no such file or directory",
  ENOTDIR: "not a directory",
  EISDIR: "is a directory",
  ELOOP: "too many symbolic links",
  ENAMETOOLONG: "file name too long",
  EMFILE: "too many open files",
};

/** `code` is the operating system's name of the failure: ENOSPC, EIO, EACCES, … */
export class DiskError extends Error {
  override readonly name = "DiskError";
  readonly operation: string;
  readonly code: string;
  readonly path: string;
  constructor(operation: string, path: string, code: string, cause?: unknown) {
    const reason = meanings[code] === undefined ? code : `${code}: ${meanings[code]}`;
    super(`${operation} ${path}: ${reason}`, cause === undefined ? undefined : { cause });
    this.operation = operation;
    this.code = code;
    this.path = path;
  }
}

/** A SHA-256 of bytes that come in pieces. */
export interface Sha256 {
  update(bytes: Uint8Array): void;
  /** Returns the hash. It may be called only once. */
  finish(): Uint8Array;
}

export interface Digest {
  sha1(bytes: Uint8Array): Uint8Array;
  sha256(bytes: Uint8Array): Uint8Array;
  startSha256(): Sha256;
  /** CRC-32C of bytes[start, end) continued from `crc` (0 to start): a finished value, as Go's crc32.Update has it. */
  crc32c(crc: number, bytes: Uint8Array, start?: number, end?: number): number;
}

/** Brotli, off the event loop. */
export interface Compression {
  compress(bytes: Uint8Array): Promise<Uint8Array>;
  /** Rejects when the bytes are damaged or would give more than `sizeMax`. */
  decompress(bytes: Uint8Array, sizeMax: number): Promise<Uint8Array>;
}

/** Password hashing, off the loop. */
export interface Bcrypt {
  /** How many of these calls may go on at once. */
  readonly parallelMax: number;
  /** `$2a$…` of at most 72 bytes; `cost` 4 to 31, each step twice the time. */
  hash(password: Uint8Array, cost: number): Promise<string>;
  /** The result is also false if `hash` is not a valid hash. */
  verify(password: Uint8Array, hash: Uint8Array): Promise<boolean>;
}

export type LogLevel = "debug" | "info" | "warn" | "error" | "fatal";
export type LogFields = Readonly<Record<string, unknown>>;

/** Takes lines, each with its line end, and never blocks the writer. */
export interface LineSink {
  write(line: string): void;
}

export interface Logger {
  log(level: LogLevel, message: string, fields?: LogFields): void;
  /** Writes what waits, for two seconds at most, and releases the outputs. */
  close?(): Promise<void>;
}

/** The process itself. `exit` does not return in production. */
export interface ProcessPort {
  exit(code: number): void;
  onSignal(signal: "SIGTERM" | "SIGINT", handler: () => void): void;
}

/** A request to a peer's HTTP port and its whole response. */
export interface PostRequest {
  readonly url: string;
  readonly method: "GET" | "POST";
  readonly headers: Readonly<Record<string, string>>;
  /** Chunks are pulled in order; undefined when there is no body. */
  readonly body?: Uint8Array | AsyncIterable<Uint8Array>;
  /** Fields that follow a body which comes in chunks; called after the last chunk. Lower-case names. */
  readonly trailers?: () => Readonly<Record<string, string>>;
  /**
   * The number of milliseconds until the attempt is given up, however far it has come; 0 means that only `signal` ends
   * it.
   */
  readonly timeoutMs: number;
  /** The number of milliseconds until it is given up if the host is still being looked up or connected to. */
  readonly connectTimeoutMs?: number;
  /** Gives the attempt up, with the signal's reason. */
  readonly signal?: AbortSignal;
  /**
   * For a request that may be served twice. After this many milliseconds without a response it is repeated on
   * a new connection, and the first response counts.
   */
  readonly repeatAfterMs?: number | undefined;
  /** Called with true when it begins to wait for a connection, and with false before any of it is sent. */
  readonly onQueued?: ((isQueued: boolean) => void) | undefined;
  /** Called for each interim response that the peer sends before its final one; see `ServedRequest.showLife`. */
  readonly onSign?: () => void;
  /** The response's body may not be longer than this. */
  readonly responseBytesMax: number;
}

export interface PostResponse {
  readonly status: number;
  /** The header names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array;
}

/** A request for a stream; `timeoutMs` and `signal` are for the head of the response. */
export type StreamRequest = Pick<
  PostRequest,
  "url" | "method" | "headers" | "timeoutMs" | "connectTimeoutMs" | "signal" | "trailers"
>;

/** A long-lived response body. `onData` is called in order; `onEnd` once, with the error that ended it, if any. */
export interface PeerStream {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  start(onData: (chunk: Uint8Array) => void, onEnd: (error: Error | undefined) => void): void;
  close(): void;
}

/** A request that this member's peer port received. */
export interface ServedRequest {
  readonly method: string;
  /** Path and query as sent. */
  readonly target: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly remoteAddress: string;
  /** The body; ends early with an error when the sender goes away. */
  body(): AsyncIterable<Uint8Array>;
  /** What followed the body, once that has ended. Lower-case names. */
  trailers(): Readonly<Record<string, string>>;
  /** Sends an interim response (102) to show that the final one is still to come, if the sender has requested that. */
  showLife?(): void;
  /** Counts and logs that this request is refused by a limit. */
  reportLimit?(limit: "peer-request-size" | "peer-snapshot-space" | "repair-copies" | "request-timeout"): void;
  /** Responds with a whole body and ends. */
  respond(status: number, headers: Readonly<Record<string, string>>, body: Uint8Array | string): void;
  /**
   * Responds with a body that stays open. If `write` returns false, the kernel's buffer is full until `onDrain`. Once
   * the peer lets bytes wait and takes none for `silenceMsMax`, the connection is dead, and closed. Default: no limit.
   */
  openBody(status: number, headers: Readonly<Record<string, string>>, silenceMsMax?: number): ServedBody;
}

/** Writes at least one byte at `offset`, and returns the offset after the last. */
export type Encode = (target: Uint8Array, offset: number) => number;

export interface ServedBody {
  write(bytes: Uint8Array): boolean;
  /**
   * As `write`, but the body provides the memory. `encode` is called once, before this returns. A response to an
   * HTTP/1.0 proxy lacks it.
   */
  writeEncoded?: ((sizeBytesMax: number, encode: Encode) => boolean) | undefined;
  onDrain(callback: () => void): void;
  onClose(callback: () => void): void;
  end(): void;
}

export interface Listener {
  close(): Promise<void>;
}

/** Member to member traffic: requests and byte streams over HTTP/1.1. */
export interface Network {
  post(request: PostRequest): Promise<PostResponse>;
  openStream(request: StreamRequest): Promise<PeerStream>;
  /** Closes the idle connections that posts to the host and port of this URL would use. */
  closeIdle?(url: string): void;
  /** Counts the streams, requests and responses that have arrived with a wrong checksum. */
  checksumMismatches?(): number;
  serve(url: string, handler: (request: ServedRequest) => void): Promise<Listener>;
}

export interface ServiceRecord {
  /** A host name, possibly with a final dot. */
  readonly target: string;
  readonly port: number;
}

/** The name service. Every method rejects if there is no response, or if the name does not exist. */
export interface Dns {
  /** SRV records of a name such as `_etcd-server._tcp.example.com`, the preferred ones first. */
  services(name: string): Promise<readonly ServiceRecord[]>;
  /** IP addresses of a host; an address is its own. */
  addresses(host: string): Promise<readonly string[]>;
  /** Names of an IP address. */
  names(address: string): Promise<readonly string[]>;
}

/** A member's access to the outside world; see the head of this file. */
export interface Env {
  readonly clock: Clock;
  readonly random: Random;
  readonly disk: Disk;
  /** Opens the database in a directory, made if missing. Rejects with `DiskError`. */
  openDatabase(directory: string, options?: DatabaseOptions): Promise<Database>;
  readonly network: Network;
  readonly dns: Dns;
  readonly digest: Digest;
  /** Without it, snapshots travel as bbolt images. */
  readonly compression?: Compression | undefined;
  readonly bcrypt: Bcrypt;
  /** Reads the keys of JSON web tokens. Rejects when they are missing or do not fit the method or each other. */
  openJwtKey(options: JwtOptions): Promise<JwtKey>;
  readonly logger: Logger;
  readonly process: ProcessPort;
}
