/** Node's files, timers, clocks and random numbers for a simulated process, and stand-ins for gzip and age. */

import { Transform } from "node:stream";
import { constants, gunzipSync, gzipSync } from "node:zlib";
import { type Disk, DiskError, type Env, type Timer } from "@etcd-ts/server/internal";
import type { Host } from "./loader.js";

export const ageKey = { recipient: "age1sim", identity: "AGE-SECRET-KEY-1SIM", path: "/config/age-key" } as const;

export function nodeHost({ clock, disk, random }: Env): Host {
  const setTimeout = (callback: () => void, delayMs = 0): object => {
    let timer = clock.setTimer(delayMs, callback);
    const refresh = (): void => {
      timer.cancel();
      timer = clock.setTimer(delayMs, callback);
    };
    const handle = { cancel: () => timer.cancel(), refresh, ref: () => handle, unref: () => handle };
    return handle;
  };
  const sleep = (delayMs: number, value: unknown, { signal }: { signal?: AbortSignal } = {}): Promise<unknown> =>
    new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      const abort = (): void => reject(signal?.reason);
      signal?.addEventListener("abort", abort);
      clock.setTimer(delayMs, () => {
        signal?.removeEventListener("abort", abort);
        resolve(value);
      });
    });
  const timeout = (delayMs: number): AbortSignal => {
    const controller = new AbortController();
    clock.setTimer(delayMs, () => controller.abort(new Error("timeout")));
    return controller.signal;
  };
  const now = (): number => Math.floor(clock.wallTime());
  const files = fileSystem(disk, () => String(random.integer(1e9)));
  return {
    modules: {
      "node:fs/promises": files,
      "node:fs": { constants: {} },
      "node:os": { tmpdir: () => "/tmp" },
      "node:crypto": { randomBytes: (length: number) => Buffer.from(random.bytes(length)) },
      "node:timers/promises": { setTimeout: sleep },
      // Level 0 stores the bytes, so sizes are the same in every version of Node.
      "node:zlib": {
        constants,
        createGzip: () => whole((bytes) => gzipSync(bytes, { level: 0 })),
        createGunzip: () => whole(gunzipSync),
      },
      "ctl/fatal-signals": { beforeFatalSignal: () => () => {} },
      "age-encryption": { Encrypter, Decrypter, Stanza },
    },
    globals: {
      setTimeout,
      setImmediate: setTimeout,
      clearTimeout: (timer: Timer | undefined) => timer?.cancel(),
      performance: { now: () => clock.now() },
      AbortSignal: { timeout, any: AbortSignal.any },
      Date: new Proxy(Date, {
        get: (target, name) => (name === "now" ? now : Reflect.get(target, name)),
        construct: (target, args) => Reflect.construct(target, args.length === 0 ? [now()] : args),
      }),
      Math: Object.create(Math, { random: { value: () => random.integer(2 ** 32) / 2 ** 32 } }),
      crypto: { subtle: { importKey: async () => {} } },
    },
  };
}

function fileSystem(disk: Disk, uniqueName: () => string) {
  const open = async (path: string, flags: string | number) => {
    // As on a file system without `O_TMPFILE`.
    if (typeof flags === "number") throw new DiskError("open", path, "EOPNOTSUPP");
    if (flags.includes("x") && (await disk.exists(path))) throw new DiskError("open", path, "EEXIST");
    const file = await disk.open(path, flags === "r" ? "read" : "write");
    return {
      read: async (target: Uint8Array, at: number, length: number, offset: number) => {
        const bytes = await file.read(offset, length);
        target.set(bytes, at);
        return { bytesRead: bytes.length };
      },
      appendFile: async (bytes: Uint8Array) => file.write(await file.size(), [bytes]),
      stat: async () => ({ size: await file.size(), mtimeMs: Number.POSITIVE_INFINITY, isFile: () => true }),
      sync: () => file.syncData(),
      close: () => file.close(),
    };
  };
  const readFile = async (path: string): Promise<Buffer> => {
    const bytes = path === ageKey.path ? ageKey.identity : await disk.readFile(path);
    if (bytes === undefined) throw new DiskError("open", path, "ENOENT");
    return Buffer.from(bytes);
  };
  // They look empty, because their files have no names.
  const scratchDirectories = new Set<string>();
  const mkdir = (path: string): Promise<string> => disk.makeDirectory(path).then(() => path);
  return {
    // A directory is opened only to be synced.
    open: async (path: string, flags: string | number) =>
      flags === "r" && (scratchDirectories.has(path) || (await disk.list(path)).length > 0)
        ? ({ sync: () => disk.syncDirectory(path), close: async () => {} } as Awaited<ReturnType<typeof open>>)
        : open(path, flags),
    readFile: async (path: string, encoding?: "utf8") =>
      encoding === undefined ? readFile(path) : (await readFile(path)).toString(encoding),
    stat: async (path: string) => (await open(path, "r")).stat(),
    mkdir,
    mkdtemp: (prefix: string) => {
      const path = prefix + uniqueName();
      scratchDirectories.add(path);
      return mkdir(path);
    },
    readdir: async (path: string) => [...(await disk.list(path))],
    rename: (from: string, to: string) => disk.rename(from, to),
    // As on a file system without hard links.
    link: (_from: string, to: string) => Promise.reject(new DiskError("link", to, "EPERM")),
    copyFile: async (from: string, to: string) => (await open(to, "wx")).appendFile(await readFile(from)),
    rm: (path: string) => disk.remove(path),
  };
}

/** A stream that converts all its input at the end. */
function whole(convert: (bytes: Uint8Array) => Uint8Array): Transform {
  const pieces: Uint8Array[] = [];
  return new Transform({
    transform: (piece, _encoding, done) => {
      pieces.push(piece);
      done();
    },
    flush: (done) => {
      try {
        done(null, convert(Buffer.concat(pieces)));
      } catch (error) {
        done(error as Error);
      }
    },
  });
}

class Stanza {
  readonly text: string;

  constructor(args: readonly string[], body: Uint8Array) {
    this.text = `-> ${args.join(" ")}\n${Buffer.from(body).toString("base64").replaceAll("=", "")}`;
  }
}

/**
 * There is one key, and it changes nothing: what matters here is that only its holder reads a file, and that everybody
 * can read the header, which has the proof of the file's history.
 */
class Encrypter {
  readonly #lines = ["age-encryption.org/v1"];

  addRecipient(recipient: string | { wrapFileKey(key: Uint8Array): Stanza[] }): void {
    if (typeof recipient !== "string")
      this.#lines.push(...recipient.wrapFileKey(new Uint8Array(16)).map(({ text }) => text));
  }

  async encrypt(pieces: AsyncIterable<Uint8Array>): Promise<AsyncIterable<Uint8Array>> {
    const header = Buffer.from(`${this.#lines.join("\n")}\n--- MAC\n`);
    return (async function* () {
      yield header;
      yield* pieces;
    })();
  }
}

class Decrypter {
  addIdentity(): void {}

  async decrypt(pieces: AsyncIterable<Uint8Array>): Promise<AsyncIterable<Uint8Array>> {
    return (async function* () {
      const all: Uint8Array[] = [];
      for await (const piece of pieces) all.push(piece);
      const bytes = Buffer.concat(all);
      yield bytes.subarray(bytes.indexOf("\n", bytes.indexOf("\n---") + 1) + 1);
    })();
  }
}
