/**
 * Files in a store are compressed with gzip and, on request, encrypted with age: `age --decrypt | gunzip` reads them.
 *
 * An encrypted file can carry a note that is readable without a key. It is a stanza of its own in the age header, which age
 * ignores, so the note and the file are stored together or not at all.
 */

import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import { pipeline, Readable } from "node:stream";
import { constants, createGunzip, createGzip } from "node:zlib";
import { emptyBytes } from "@etcd-ts/api";
import type { Decrypter, Encrypter } from "age-encryption";
import { withDigest, withHeader } from "./age-digest.js";
import { BackupError, EncryptedFileError, UnreadableFileError } from "./error.js";
import { piecesOf } from "./scratch.js";

type Bytes = AsyncIterable<Uint8Array>;

export interface EncodingOptions {
  /** Public keys of age (`age1...`) that new files are encrypted to. */
  readonly recipients?: readonly string[] | undefined;
  /** The path of a file with private keys of age, as `age-keygen` writes it. */
  readonly identityFile?: string | undefined;
}

const chunkSize = 64 << 10;
const fileKeyBytes = 16;
/** 1.0.0 wrote `etcd-ts/proof`. It records a succession only where it finds no note, so it must not find one that it cannot check. */
const noteType = "etcd-ts/keyed-proof";
const notePattern = /^-> etcd-ts\/(?:keyed-)?proof (\w+)\n([A-Za-z0-9+/\n]*)/m;

export class Encoding {
  /** A digest of the recipients, which an encrypted file does not reveal. Undefined without encryption. */
  readonly recipientId: string | undefined;
  readonly #recipients: readonly string[];
  readonly #decrypter: Decrypter | undefined;

  private constructor(
    recipients: readonly string[],
    decrypter: Decrypter | undefined,
    recipientId: string | undefined,
  ) {
    this.recipientId = recipientId;
    this.#recipients = recipients;
    this.#decrypter = decrypter;
  }

  /** Rejects with `BackupError` when a key is not valid. */
  static async open({ recipients = [], identityFile }: EncodingOptions): Promise<Encoding> {
    if (recipients.length > 0) await encrypterOf(recipients, undefined);
    return new Encoding(
      recipients,
      identityFile === undefined ? undefined : await decrypterOf(identityFile),
      recipients.length === 0 ? undefined : digestOf(recipients),
    );
  }

  /** Whether the identity file can be used, and decrypts what `encode` writes. */
  async isReadableWith(identityFile: string): Promise<boolean> {
    try {
      const decrypter = await decrypterOf(identityFile);
      if (this.#recipients.length === 0) return true;
      const encrypter = await encrypterOf(this.#recipients, undefined);
      await decrypter.decrypt(await encrypter.encrypt(emptyBytes));
      return true;
    } catch {
      return false;
    }
  }

  /** Returns what `encode` adds to a file's name. */
  get extension(): string {
    return this.#recipients.length === 0 ? ".gz" : ".gz.age";
  }

  /** An encrypted file gets the note. With `partPath`, for a temporary file, it also gets its own digest (age-digest.ts). */
  async *encode(path: string, note: Uint8Array | undefined, partPath?: string): AsyncGenerator<Uint8Array> {
    const encrypter = this.#recipients.length === 0 ? undefined : await encrypterOf(this.#recipients, note);
    const fileKey = new Uint8Array(fileKeyBytes);
    encrypter?.addRecipient({
      wrapFileKey: (key) => {
        fileKey.set(key);
        return [];
      },
    });
    // Errors of a pipeline reach the reader of its last stream.
    const compressed = pipeline(
      Readable.from(piecesOf(path), { objectMode: false }),
      createGzip({ level: constants.Z_BEST_SPEED, chunkSize }),
      ignore,
    );
    try {
      if (encrypter === undefined) return yield* compressed;
      const encrypted = await encrypter.encrypt(webStreamOf(compressed));
      yield* partPath === undefined ? encrypted : withDigest(encrypted, fileKey, partPath);
    } finally {
      compressed.destroy();
    }
  }

  /** Decodes by the extensions of `path`. Throws `UnreadableFileError`, and what `stored` throws. */
  async *decode(path: string, stored: Bytes): AsyncGenerator<Uint8Array> {
    const extensions = extensionsOf(path);
    if (!/^(\.gz)?(\.age)?$/.test(extensions)) {
      throw new UnreadableFileError(`${path} is encoded as ${extensions}, which this version cannot read`);
    }
    let storeFailure: { readonly error: unknown } | undefined;
    const source = (async function* () {
      try {
        yield* stored;
      } catch (error) {
        storeFailure = { error };
        throw error;
      }
    })();
    try {
      const plain = extensions.endsWith(".age") ? await this.#decrypt(path, source) : source;
      yield* extensions.startsWith(".gz") ? pipeline(Readable.from(plain), createGunzip({ chunkSize }), ignore) : plain;
    } catch (cause) {
      if (storeFailure !== undefined) throw storeFailure.error;
      if (cause instanceof BackupError) throw cause;
      throw new UnreadableFileError(`${path} is damaged: ${(cause as Error).message}`, { cause });
    } finally {
      await source.return(undefined);
    }
  }

  async #decrypt(path: string, source: Bytes): Promise<Bytes> {
    if (this.#decrypter === undefined) throw new EncryptedFileError(path, { hasIdentity: false });
    return this.#decrypter.decrypt(webStreamOf(source)).catch((error: Error) => {
      if (!error.message.includes("no identity matched")) throw error;
      throw new EncryptedFileError(path, { hasIdentity: true });
    });
  }
}

/** Returns the extensions after `.db` or `.pb`. A plain file has none. */
export function extensionsOf(path: string): string {
  return /\.[dp]b((?:\.\w+)+)$/.exec(path)?.[1] ?? "";
}

export function isEncrypted({ path }: { readonly path: string }): boolean {
  return path.endsWith(".age");
}

/** Returns the note of an encrypted file, or undefined when it has none, or a damaged one. Source: c2sp.org/age, "Header". */
export async function noteIn(stored: Bytes): Promise<Uint8Array | undefined> {
  const [, checksum, text = ""] = (await withHeader(stored, (header) => notePattern.exec(header))) ?? [];
  const note = Buffer.from(text, "base64");
  return checksum === checksumOf(note) ? note : undefined;
}

/** The header's own checksum cannot be verified without a key. */
function checksumOf(note: Uint8Array): string {
  return createHash("sha256").update(note).digest("hex").slice(0, 16);
}

function digestOf(recipients: readonly string[]): string {
  return createHash("sha256")
    .update([...new Set(recipients)].sort().join())
    .digest("hex")
    .slice(0, 16);
}

function ignore(): void {}

/** It reads only on demand, so a slow store holds the reading back. */
function webStreamOf(bytes: Bytes): ReadableStream<Uint8Array> {
  const pieces = bytes[Symbol.asyncIterator]();
  return new ReadableStream<Uint8Array>({
    pull: async (controller) => {
      const { done, value } = await pieces.next();
      if (done === true) controller.close();
      else controller.enqueue(value);
    },
  });
}

/**
 * Early releases of Node 20 and 22 print an ExperimentalWarning at the first use of X25519 in Web Crypto, which would
 * break a member's JSON log. That first use is made here. Warnings are off for one synchronous call, so no other is lost.
 */
async function loadAge(): Promise<typeof import("age-encryption")> {
  const { emitWarning } = process;
  let firstUse: Promise<unknown>;
  process.emitWarning = ignore;
  try {
    firstUse = crypto.subtle.importKey("raw", new Uint8Array(32), { name: "X25519" }, false, []);
  } finally {
    process.emitWarning = emitWarning;
  }
  await firstUse.catch(ignore);
  return import("age-encryption");
}

async function encrypterOf(recipients: readonly string[], note: Uint8Array | undefined): Promise<Encrypter> {
  const age = await loadAge();
  const encrypter = new age.Encrypter();
  for (const [i, recipient] of recipients.entries()) {
    try {
      encrypter.addRecipient(recipient);
    } catch {
      // Neither the text nor the library's message is shown: a private key may have been given by mistake.
      throw new BackupError(`recipient ${i + 1} is not a public key of age (age1...)`);
    }
  }
  if (note !== undefined)
    encrypter.addRecipient({ wrapFileKey: () => [new age.Stanza([noteType, checksumOf(note)], note)] });
  return encrypter;
}

async function decrypterOf(path: string): Promise<Decrypter> {
  const decrypter = new (await loadAge()).Decrypter();
  const text = await readFile(path, "utf8").catch(({ code }: NodeJS.ErrnoException) => {
    throw new BackupError(`cannot read the identity file${/AGE-SECRET-KEY/i.test(path) ? "" : ` ${path}`}: ${code}`);
  });
  const keys = text
    .split("\n")
    .map((line) => line.trim())
    .filter((line) => line !== "" && !line.startsWith("#"));
  const invalid = new BackupError(`${path} is not an identity file of age (AGE-SECRET-KEY-1...) without a passphrase`);
  if (keys.length === 0) throw invalid;
  try {
    for (const key of keys) decrypter.addIdentity(key);
  } catch {
    throw invalid;
  }
  return decrypter;
}
