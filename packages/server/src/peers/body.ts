import { concatBytes } from "@etcd-ts/api";
import type { Clock, ServedRequest } from "../env.js";
import { isLackOfSpace } from "../storage/disk-space.js";
import { SilenceError, unlessSilent } from "./silence.js";
import { FrameTooLargeError } from "./stream-codec.js";

export interface BodyLimits {
  readonly clock: Clock;
  readonly silenceMsMax: number;
  readonly bytesMax: number;
}

/**
 * The whole body of a request. Rejects with RangeError when it is longer than `bytesMax`, and with `SilenceError`; the
 * rest is not read then, so the response should close the connection. Both are counted and logged.
 */
export async function readBody(
  request: ServedRequest,
  { clock, silenceMsMax, bytesMax }: BodyLimits,
): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let size = 0;
  try {
    for await (const chunk of unlessSilent(clock, silenceMsMax, request.body())) {
      size += chunk.length;
      if (size > bytesMax) throw new RangeError(`body exceeds ${bytesMax} bytes`);
      chunks.push(chunk);
    }
  } catch (error) {
    if (size > bytesMax) request.reportLimit?.("peer-request-size");
    else reportIfLimit(request, error);
    throw error;
  }
  return concatBytes(chunks);
}

/** Counts and logs the error that has ended the reading of a body, if a limit has caused it. */
export function reportIfLimit(request: ServedRequest, error: unknown): void {
  if (error instanceof SilenceError) request.reportLimit?.("request-timeout");
  else if (error instanceof FrameTooLargeError) request.reportLimit?.("peer-request-size");
  else if (isLackOfSpace(error)) request.reportLimit?.("peer-snapshot-space");
}

/** The pieces as they are, each reported with its bytes when it is taken. */
export async function* counted(
  pieces: AsyncIterable<Uint8Array>,
  report: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  for await (const piece of pieces) {
    report(piece.length);
    yield piece;
  }
}
