/**
 * Adds checksums to what members send each other without TLS, because TCP's checksum misses some damage. The two ends agree
 * on them by headers, which Go etcd and earlier releases ignore. A body that is sent in pieces, as a snapshot is, has a digest
 * of its own: see body-digest.ts.
 */

import { emptyBytes, encodeUtf8 } from "@etcd-ts/api";
import type { Encode, Network, PeerStream, PostRequest, PostResponse, ServedBody, ServedRequest } from "../env.js";
import { BlockReader, BlockWriter, blockHeadBytes, type Crc32c } from "./checksum-blocks.js";

/** The checksum of a whole body, or `none`. A request that has it gets it in the response too. */
const bodyHeader = "x-etcd-ts-crc32c";
const noChecksum = "none";
/** On a request for a stream it asks for blocks with checksums, and on the response it announces them. */
const streamHeader = "x-etcd-ts-stream-checksums";
const streamFormat = "crc32c";

interface Checks {
  readonly crc32c: Crc32c;
  /** Counts a mismatch, and returns its error. */
  mismatch(): Error;
}

export function withChecksums(network: Network, crc32c: Crc32c): Network {
  let mismatchCount = 0;
  const checks: Checks = {
    crc32c,
    mismatch() {
      mismatchCount++;
      return new Error("checksum mismatch: the data were damaged on the way between the members");
    },
  };
  return {
    checksumMismatches: () => mismatchCount,
    closeIdle: (url) => network.closeIdle?.(url),
    post: (request) => (hasTls(request.url) ? network.post(request) : checkedPost(network, request, checks)),
    async openStream(request) {
      if (hasTls(request.url)) return network.openStream(request);
      const stream = await network.openStream({
        ...request,
        headers: { ...request.headers, [streamHeader]: streamFormat },
      });
      return stream.headers[streamHeader] === streamFormat ? checkedStream(stream, checks) : stream;
    },
    serve: (url, handler) => network.serve(url, (request) => handler(checkedRequest(request, checks))),
  };
}

function hasTls(url: string): boolean {
  return url.startsWith("https:") || url.startsWith("unixs:");
}

async function checkedPost(network: Network, request: PostRequest, checks: Checks): Promise<PostResponse> {
  const { body } = request;
  const checksum = body instanceof Uint8Array ? String(checks.crc32c(0, body)) : noChecksum;
  const response = await network.post({ ...request, headers: { ...request.headers, [bodyHeader]: checksum } });
  const expected = response.headers[bodyHeader];
  if (expected === undefined || expected === String(checks.crc32c(0, response.body))) return response;
  network.closeIdle?.(request.url);
  throw checks.mismatch();
}

function checkedStream(stream: PeerStream, checks: Checks): PeerStream {
  let isClosed = false;
  const close = (): void => {
    isClosed = true;
    stream.close();
  };
  return {
    status: stream.status,
    headers: stream.headers,
    close,
    start(onData, onEnd) {
      let isDamaged = false;
      const reader = new BlockReader(checks.crc32c, (piece) => {
        if (!isClosed) onData(piece);
      });
      const onChunk = (chunk: Uint8Array): void => {
        if (isClosed) return;
        isDamaged = !reader.push(chunk);
        if (isDamaged) {
          close();
          onEnd(checks.mismatch());
        }
        // A large block may take long on a slow link, which must not look like silence.
        else if (reader.isWithinBlock && !isClosed) onData(emptyBytes);
      };
      stream.start(onChunk, (error) => {
        if (!isDamaged) onEnd(error);
      });
    },
  };
}

function checkedRequest(request: ServedRequest, checks: Checks): ServedRequest {
  if (request.headers[streamHeader] === streamFormat) {
    return {
      ...request,
      openBody: (status, headers, silenceMsMax) =>
        inBlocks(request.openBody(status, { ...headers, [streamHeader]: streamFormat }, silenceMsMax), checks),
    };
  }
  const expected = request.headers[bodyHeader];
  if (expected === undefined) return request;
  let isDamaged = false;
  async function* checkedBody(): AsyncGenerator<Uint8Array> {
    let crc = 0;
    for await (const piece of request.body()) {
      crc = checks.crc32c(crc, piece);
      yield piece;
    }
    isDamaged = String(crc) !== expected;
    if (isDamaged) throw checks.mismatch();
  }
  return {
    ...request,
    body: expected === noChecksum ? request.body : checkedBody,
    respond(status, headers, body) {
      const bytes = typeof body === "string" ? encodeUtf8(body) : body;
      // HTTP drops the body of a 204.
      const checksum = status === 204 ? {} : { [bodyHeader]: String(checks.crc32c(0, bytes)) };
      request.respond(status, { ...headers, ...checksum, ...(isDamaged && { connection: "close" }) }, bytes);
    },
  };
}

function inBlocks(body: ServedBody, { crc32c }: Checks): ServedBody {
  const blocks = new BlockWriter(crc32c);
  const writeEncoded = (sizeBytesMax: number, encode: Encode): boolean => {
    const encodeBlock: Encode = (target, offset) => blocks.encode(encode, target, offset);
    if (body.writeEncoded !== undefined) return body.writeEncoded(blockHeadBytes + sizeBytesMax, encodeBlock);
    const block = new Uint8Array(blockHeadBytes + sizeBytesMax);
    return body.write(block.subarray(0, encodeBlock(block, 0)));
  };
  const write = (bytes: Uint8Array): boolean =>
    writeEncoded(bytes.length, (target, offset) => {
      target.set(bytes, offset);
      return offset + bytes.length;
    });
  return { ...body, write, writeEncoded };
}
