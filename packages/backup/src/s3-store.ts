/** An object store in a bucket of S3 or a compatible service. This module, with the AWS SDK, is loaded on first use. */

import { createHash } from "node:crypto";
import { STATUS_CODES } from "node:http";
import { homedir } from "node:os";
import type { Readable } from "node:stream";
import { S3, type S3ServiceException } from "@aws-sdk/client-s3";
import type { CancelSignal } from "@etcd-ts/client";
import { throwIfAborted } from "./checksum.js";
import { BackupError } from "./error.js";
import { MissingObjectError, type ObjectStore, type S3Address, type StoredObject } from "./object-store.js";
import { proxyAgents } from "./proxy-agents.js";
import { withTimeLimit } from "./time-limit.js";

/** An upload holds one part in memory. S3 allows 10,000 parts of at least 5 MiB, so an object can have 48 to 156 GiB. */
const partBytesMin = 5 << 20;
const partBytesMax = 16 << 20;
const attemptsMax = 3;
const transferredBytesPerMsMin = 50;
const abortUploadMs = 2000;

type Request<Result> = (options: { readonly abortSignal: AbortSignal }) => Promise<Result>;

export class S3Store implements ObjectStore {
  readonly location: string;
  readonly #address: S3Address;
  readonly #s3: S3;
  readonly #timeoutMs: number;
  readonly #partBytes: number;

  /** A request is repeated when its connection is silent for `timeoutMs`. */
  constructor(address: S3Address, timeoutMs: number, partBytes: number = partBytesMax) {
    const { bucket, prefix, endpoint, region, isPathStyle } = address;
    const { env } = process;
    this.location = `s3://${bucket}/${prefix}`.slice(0, -1);
    this.#address = address;
    this.#timeoutMs = timeoutMs;
    this.#partBytes = Math.floor(Math.min(Math.max(partBytes, partBytesMin), partBytesMax));
    // The warning is about later versions of the SDK than the pinned one, and would break a member's JSON log.
    env["AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED"] ??= "true";
    // The SDK looks for its files in the home directory, even if variables give it everything, and throws without one.
    if (!hasHomeDirectory()) env["HOME"] = "/nonexistent";
    const { endpointProvider } = new S3({}).config;
    let found: Promise<string> | undefined;
    const agents = proxyAgents(env, timeoutMs);
    this.#s3 = new S3({
      ...(endpoint === undefined ? {} : { endpoint }),
      // The SDK does not read AWS_DEFAULT_REGION, but the AWS command line does.
      region: region || env["AWS_REGION"] || env["AWS_DEFAULT_REGION"] || (() => (found ??= configuredRegion())),
      followRegionRedirects: true,
      // `Endpoint` is set for a service other than AWS, whether the URL, a variable or the configuration file names it.
      endpointProvider: (parameters, context) =>
        endpointProvider({ ...parameters, ForcePathStyle: isPathStyle ?? Boolean(parameters.Endpoint) }, context),
      maxAttempts: attemptsMax,
      // Many compatible services lack the newer checksums. Uploads have Content-MD5, and files their own SHA-256.
      requestChecksumCalculation: "WHEN_REQUIRED",
      responseChecksumValidation: "WHEN_REQUIRED",
      // With `Expect: 100-continue`, the agent for `HTTP_PROXY` sends the header of an upload again after its body.
      ...(agents.httpAgent === undefined ? {} : { expectContinueHeader: false }),
      requestHandler: { connectionTimeout: timeoutMs, socketTimeout: timeoutMs, ...agents },
    });
  }

  async list(signal?: CancelSignal): Promise<readonly StoredObject[]> {
    const { bucket: Bucket, prefix: Prefix } = this.#address;
    const objects: StoredObject[] = [];
    let token: string | undefined;
    do {
      const input = { Bucket, Prefix, Delimiter: "/", ContinuationToken: token };
      const page = await this.#send("list", "", signal, (options) => this.#s3.listObjectsV2(input, options));
      // A web server that is no S3 service must not pass for an empty bucket.
      if (page.Name === undefined && page.IsTruncated === undefined) {
        throw new BackupError(`cannot list ${this.location}: the response is no S3 listing`);
      }
      for (const { Key = "", Size = 0 } of page.Contents ?? []) {
        objects.push({ name: Key.slice(Prefix.length), sizeBytes: Size });
      }
      if (page.IsTruncated === true && (page.NextContinuationToken ?? token) === token) {
        throw new BackupError(`cannot list ${this.location}: the listing does not advance`);
      }
      token = page.IsTruncated === true ? page.NextContinuationToken : undefined;
    } while (token !== undefined);
    return objects.sort((left, right) => (left.name < right.name ? -1 : 1));
  }

  /** A download that breaks continues where it was. */
  async *get(name: string, signal?: CancelSignal): AsyncGenerator<Uint8Array> {
    let offset = 0;
    let version: string | undefined;
    for (let failures = 0; ;) {
      const input = { ...this.#object(name), ...(offset === 0 ? {} : { Range: `bytes=${offset}-`, IfMatch: version }) };
      const response = await this.#send("read", name, signal, (options) => this.#s3.getObject(input, options));
      const body = response.Body as Readable;
      // A service or a proxy may ignore the range, or the condition.
      const isPartial = response.$metadata.httpStatusCode === 206;
      const start = isPartial ? Number(/^bytes (\d+)-/.exec(response.ContentRange ?? "")?.[1]) : 0;
      if (!(start <= offset) || (offset > 0 && response.ETag !== version)) {
        body.destroy();
        throw new BackupError(`cannot read ${this.location}/${name}: the response does not continue the download`);
      }
      let repeatedBytes = offset - start;
      version = response.ETag;
      const pieces = body[Symbol.asyncIterator]();
      const limit = { limitMs: this.#timeoutMs, message: "the download has stalled", signal };
      const next = (limited: AbortSignal): Promise<IteratorResult<Uint8Array>> => {
        limited.addEventListener("abort", () => body.destroy(new Error("aborted")));
        return pieces.next();
      };
      try {
        for (
          let piece = await withTimeLimit(limit, next);
          piece.done !== true;
          piece = await withTimeLimit(limit, next)
        ) {
          const fresh = piece.value.subarray(repeatedBytes);
          repeatedBytes -= piece.value.length - fresh.length;
          if (fresh.length === 0) continue;
          offset += fresh.length;
          failures = 0;
          yield fresh;
        }
        return;
      } catch (error) {
        throwIfAborted(signal);
        if (++failures >= attemptsMax) throw this.#failure("read", name, error);
      } finally {
        body.destroy();
      }
    }
  }

  async put(
    name: string,
    content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    signal?: CancelSignal,
  ): Promise<number> {
    const object = this.#object(name);
    const write = <Result>(request: Request<Result>, sizeBytes = 0): Promise<Result> =>
      this.#send("write", name, signal, request, sizeBytes);
    const Parts: { readonly PartNumber: number; readonly ETag: string | undefined }[] = [];
    let UploadId: string | undefined;
    let sizeBytes = 0;
    try {
      for await (const { isLast, ...part } of partsOf(content, this.#partBytes)) {
        const { length } = part.Body;
        sizeBytes += length;
        if (isLast && UploadId === undefined) {
          await write((options) => this.#s3.putObject({ ...object, ...part }, options), length);
          return sizeBytes;
        }
        UploadId ??= (await write((options) => this.#s3.createMultipartUpload(object, options))).UploadId;
        const input = { ...object, ...part, UploadId, PartNumber: Parts.length + 1 };
        const { ETag } = await write((options) => this.#s3.uploadPart(input, options), length);
        Parts.push({ PartNumber: input.PartNumber, ETag });
      }
      const input = { ...object, UploadId, MultipartUpload: { Parts } };
      await write((options) => this.#s3.completeMultipartUpload(input, options), sizeBytes / 100);
      return sizeBytes;
    } catch (error) {
      // If this fails too, the parts stay until a lifecycle rule of the bucket removes them.
      const options = { abortSignal: AbortSignal.timeout(abortUploadMs) };
      if (UploadId !== undefined)
        await Promise.allSettled([this.#s3.abortMultipartUpload({ ...object, UploadId }, options)]);
      throw error;
    }
  }

  async remove(name: string, signal?: CancelSignal): Promise<void> {
    await this.#send("remove", name, signal, (options) => this.#s3.deleteObject(this.#object(name), options)).catch(
      (error: unknown) => {
        if (!(error instanceof MissingObjectError)) throw error;
      },
    );
  }

  close(): void {
    this.#s3.destroy();
  }

  #object(name: string): { readonly Bucket: string; readonly Key: string } {
    return { Bucket: this.#address.bucket, Key: this.#address.prefix + name };
  }

  /** The time limit covers all attempts and the search for credentials, which the SDK does not cancel. */
  async #send<Result>(
    verb: string,
    name: string,
    signal: CancelSignal | undefined,
    request: Request<Result>,
    sizeBytes = 0,
  ): Promise<Result> {
    const limitMs = (attemptsMax + 1) * this.#timeoutMs + sizeBytes / transferredBytesPerMsMin;
    const message = `no response within ${Math.round(limitMs / 1000)} s`;
    const run = (abortSignal: AbortSignal): Promise<Result> =>
      new Promise((resolve, reject) => {
        abortSignal.addEventListener("abort", reject);
        request({ abortSignal }).then(resolve, reject);
      });
    try {
      return await withTimeLimit({ limitMs, message, signal }, run);
    } catch (error) {
      throwIfAborted(signal);
      throw this.#failure(verb, name, error);
    }
  }

  #failure(verb: string, name: string, cause: unknown): BackupError {
    const what = name === "" ? this.location : `${this.location}/${name}`;
    const { name: kind, message, code } = cause as NodeJS.ErrnoException;
    if (kind === "NoSuchKey") return new MissingObjectError(`${what} is missing`);
    const detail = (message || code || "").split("\n")[0];
    const isPlain = kind === "Error" || kind === "BackupError";
    const reason = foreignResponseOf(cause) ?? (isPlain ? detail : `${kind}: ${detail}`);
    return new BackupError(`cannot ${verb} ${what}: ${reason}`, { cause });
  }
}

/** A container may run under a uid that has neither `HOME` nor an entry in /etc/passwd. */
function hasHomeDirectory(): boolean {
  try {
    homedir();
    return true;
  } catch {
    return false;
  }
}

/** Describes a response that a proxy, a load balancer or another web server has sent. S3's errors have a code. */
function foreignResponseOf(error: unknown): string | undefined {
  const { $metadata, Code, code } = error as Partial<S3ServiceException> & { Code?: string; code?: string };
  const status = $metadata?.httpStatusCode;
  if (status === 407) return "the proxy requires authentication (status 407)";
  // `code` is that of a connection which broke during the response.
  if (status === undefined || Code !== undefined || code !== undefined) return undefined;
  return `the response is not from S3: HTTP status ${status} ${STATUS_CODES[status] ?? ""}`.trimEnd();
}

/** What the SDK's own chain finds. Without any, AWS redirects to the bucket's region, and most other services ignore it. */
async function configuredRegion(): Promise<string> {
  const client = new S3({});
  try {
    return await client.config.region();
  } catch (error) {
    if (error instanceof Error && error.message === "Region is missing") return "us-east-1";
    throw error;
  } finally {
    client.destroy();
  }
}

/** All but the last have exactly `partBytes`, as some services require. A part's bytes are reused for the next. */
async function* partsOf(
  content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  partBytes: number,
): AsyncGenerator<{ readonly Body: Uint8Array; readonly ContentMD5: string; readonly isLast: boolean }> {
  let buffer = Buffer.allocUnsafe(64 << 10);
  let size = 0;
  let sum = createHash("md5");
  for await (let piece of content) {
    while (piece.length > 0) {
      if (size === partBytes) {
        yield { Body: buffer, ContentMD5: sum.digest("base64"), isLast: false };
        size = 0;
        sum = createHash("md5");
      }
      if (size === buffer.length) buffer = Buffer.concat([buffer], Math.min(size * 16, partBytes));
      const taken = piece.subarray(0, buffer.length - size);
      buffer.set(taken, size);
      sum.update(taken);
      size += taken.length;
      piece = piece.subarray(taken.length);
    }
  }
  yield { Body: buffer.subarray(0, size), ContentMD5: sum.digest("base64"), isLast: true };
}
