/**
 * Maintenance.Snapshot: the database in etcd's file format, in chunks, and the SHA-256 of it in the last message.
 *
 * Source: etcd server/etcdserver/api/v3rpc/maintenance.go Snapshot.
 */

import { maintenance } from "@etcd-ts/api";
import { type ServerCall, StatusCode } from "@etcd-ts/grpc";
import type { Sha256 } from "../env.js";
import type { Member } from "../member/member.js";
import { isDamage } from "../storage/checksums/damage.js";
import type { DatabaseImage } from "../storage/snapshot/database-image.js";
import { ImageAbortedError } from "../storage/snapshot/pin.js";
import { decodeRequest, type Handler, sendWith } from "./method.js";
import { statusOf } from "./status.js";

const chunkBytes = 32 * 1024;
/** So much is queued before a wait, so that the socket gets large writes and a slice does not end with the client's window. */
const unsentBytesMax = 1 << 20;

export function snapshotService(
  member: Pick<Member, "clock" | "digest" | "images" | "logger">,
): [path: string, handler: Handler] {
  return [
    maintenance.snapshot.path,
    {
      kind: "request",
      handle: ({ call }, bytes) => {
        if (decodeRequest(call, maintenance.snapshot.request, bytes) === undefined) return;
        member.logger.log("info", "preparing a database snapshot for a client");
        member.images
          .withImage("client", (image) => sendAndLog(member, call, image))
          .catch((error: unknown) => call.end(failure(error)));
      },
    },
  ];
}

async function sendAndLog(
  { clock, digest, logger }: Pick<Member, "clock" | "digest" | "logger">,
  call: ServerCall,
  image: DatabaseImage,
): Promise<void> {
  const startedAt = clock.now();
  const fields = { "total-bytes": image.sizeBytes, "storage-version": image.storageVersion };
  logger.log("info", "sending database snapshot to client", fields);
  if (!(await sendImage(call, image, digest.startSha256()))) return;
  const took = `${((clock.now() - startedAt) / 1000).toFixed(3)}s`;
  logger.log("info", "successfully sent database snapshot to client", { ...fields, took });
}

/** Resolves with false when the client went away before the end. */
async function sendImage(call: ServerCall, image: DatabaseImage, sum: Sha256): Promise<boolean> {
  const version = image.storageVersion;
  const room = new Room(call);
  let remainingBytes = image.sizeBytes;
  for await (const piece of image.pieces()) {
    sum.update(piece);
    for (let at = 0; at < piece.length; at += chunkBytes) {
      const blob = piece.subarray(at, at + chunkBytes);
      remainingBytes -= blob.length;
      const hasRoom = sendWith(call, maintenance.snapshot.response, { remainingBytes, blob, version });
      if (!hasRoom && call.unsentBytes >= unsentBytesMax) await room.wait();
      if (call.ended) return false;
    }
  }
  sendWith(call, maintenance.snapshot.response, { remainingBytes: 0, blob: sum.finish(), version });
  call.end({ code: StatusCode.ok, message: "" });
  return true;
}

/** Waits for room in a call's send buffer, or for its end. */
class Room {
  #resolve: (() => void) | undefined;

  constructor(call: ServerCall) {
    const wake = (): void => {
      this.#resolve?.();
      this.#resolve = undefined;
    };
    call.onDrain(wake);
    call.onCancel(wake);
  }

  /** Call this immediately after `send` has returned false. */
  wait(): Promise<void> {
    return new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }
}

function failure(error: unknown): { readonly code: StatusCode; readonly message: string } {
  if (isDamage(error)) return statusOf("corrupt");
  const message = error instanceof Error ? error.message : String(error);
  return { code: error instanceof ImageAbortedError ? StatusCode.unavailable : StatusCode.internal, message };
}
