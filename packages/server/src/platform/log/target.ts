/** The outputs that need a thread, and what that thread and its owner say to each other. */

import type { MessagePort } from "node:worker_threads";
import type { LogRotation } from "../../config/log-settings.js";
import { DirectOutput, descriptorSink } from "./direct-output.js";
import { JournalOutput } from "./journal.js";
import { LineFile } from "./line-file.js";
import { errorCode, type Outcome, type Output } from "./output.js";

export type Target =
  | { readonly kind: "descriptor"; readonly fd: number }
  | {
      readonly kind: "file";
      readonly path: string;
      readonly rotation: LogRotation | undefined;
    }
  | { readonly kind: "journal"; readonly path: string };

export interface ThreadData {
  readonly target: Target;
  readonly port: MessagePort;
}

export type ThreadRequest = { readonly id: number; readonly bytes: Uint8Array } | "close";

export type ThreadReport =
  | { readonly kind: "opening" | "closed" }
  | { readonly kind: "open"; readonly refusal: Refusal | undefined }
  | ({ readonly kind: "done"; readonly id: number } & Outcome);

/** Why a path cannot be a log file. */
export interface Refusal {
  readonly code: string;
  readonly message: string;
}

/** These say that the setting is wrong. Others, such as ENOSPC and EIO, say that the volume is in trouble for now. */
const wrongPathCodes = ["EACCES", "EISDIR", "ELOOP", "ENAMETOOLONG", "ENOENT", "ENOTDIR", "ENXIO", "EPERM", "EROFS"];

/** May block. The output is usable despite a refusal: it tries again for each line. */
export function openTarget(target: Target): { readonly output: Output; readonly refusal?: Refusal } {
  if (target.kind === "journal") return { output: new JournalOutput(target.path) };
  if (target.kind === "descriptor") return { output: new DirectOutput(descriptorSink(target.fd)) };
  const file = new LineFile(target.path, target.rotation);
  const output = new DirectOutput(file);
  try {
    file.open();
  } catch (error) {
    const refusal = { code: errorCode(error), message: (error as Error).message };
    // As in etcd, a rotated file never fails the start.
    if (target.rotation === undefined && wrongPathCodes.includes(refusal.code)) return { output, refusal };
  }
  return { output };
}
