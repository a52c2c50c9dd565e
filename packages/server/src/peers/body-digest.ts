/**
 * The SHA-256 of a request's body, sent behind it as a trailer: whoever knows the trailer refuses a body that was
 * altered on its way, and Go etcd, which neither sends nor reads it, is none the wiser. It cannot stand in front, as a
 * body such as a database's image is made while it is sent.
 *
 * The leader's leaf stream has a checksum for each row and a running one of all its bytes. So only the Raft message in
 * front of it gets a digest, which is sent as a header.
 *
 * Source: RFC 9530 (Digest Fields) §2 Content-Digest; RFC 9110 §6.5 Trailer Fields.
 */

import { encodeBase64 } from "@etcd-ts/api";
import type { Digest, PostRequest, ServedRequest } from "../env.js";

const trailer = "content-digest";
const messageHeader = "x-etcd-ts-message-digest";

/** The body is not the one its digest was made of. */
export class BodyDigestError extends Error {
  override readonly name = "BodyDigestError";
}

/** The parts of a request that send a body and its digest; the headers are to be added to others. */
export function withDigest(
  digest: Digest,
  body: AsyncIterable<Uint8Array>,
): Required<Pick<PostRequest, "headers" | "body" | "trailers">> {
  const sum = digest.startSha256();
  const summed = async function* (): AsyncGenerator<Uint8Array> {
    for await (const piece of body) {
      sum.update(piece);
      yield piece;
    }
  };
  return { headers: { trailer }, body: summed(), trailers: () => ({ [trailer]: fieldOf(sum.finish()) }) };
}

/**
 * The body of a request as it comes in. Ends with `BodyDigestError` when a digest was sent and is not the body's;
 * without a digest nothing is checked.
 */
export async function* checkedBody(digest: Digest, request: ServedRequest): AsyncGenerator<Uint8Array> {
  const sum = digest.startSha256();
  for await (const piece of request.body()) {
    sum.update(piece);
    yield piece;
  }
  const expected = request.trailers()[trailer];
  if (expected === undefined) return;
  const actual = fieldOf(sum.finish());
  if (actual !== expected) throw new BodyDigestError(`the body's digest is ${actual}, its sender's ${expected}`);
}

/** As `withDigest`, for a body that checks itself apart from the message that it begins with. */
export function withMessageDigest(
  digest: Digest,
  frame: Uint8Array,
  body: AsyncIterable<Uint8Array>,
): ReturnType<typeof withDigest> {
  return { headers: { [messageHeader]: fieldOf(digest.sha256(frame)) }, body, trailers: () => ({}) };
}

export function hasMessageDigest({ headers }: ServedRequest): boolean {
  return headers[messageHeader] !== undefined;
}

/** Throws `BodyDigestError` if the request has the digest of another message. */
export function checkMessageDigest({ headers }: ServedRequest, sha256: Uint8Array): void {
  const [actual, expected = actual] = [fieldOf(sha256), headers[messageHeader]];
  if (actual !== expected) throw new BodyDigestError(`the message's digest is ${actual}, its sender's ${expected}`);
}

function fieldOf(sha256: Uint8Array): string {
  return `sha-256=:${encodeBase64(sha256)}:`;
}
