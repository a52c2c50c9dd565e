/**
 * Where our answers are meant to differ from Go etcd's. Each difference carries a program that shows it; a run fails if
 * the program shows none, so that this table cannot outlive its reasons. See docs/reference/differences.md.
 */

import type { Outcome } from "./endpoint.js";
import { call, type Operation, type Program } from "./operation.js";

const auth = "/etcdserverpb.Auth/";
/** INVALID_ARGUMENT, PERMISSION_DENIED, UNAUTHENTICATED. */
const refusals: readonly number[] = [3, 7, 16];
const enabled: readonly Operation[] = [
  call(`${auth}UserAdd`, { name: "root", password: "root" }),
  call(`${auth}UserGrantRole`, { user: "root", role: "root" }),
  call(`${auth}AuthEnable`, {}),
];

export interface KnownDifference {
  readonly name: string;
  readonly reason: string;
  /** Whether the difference between the two outcomes of the operation is this one. */
  readonly explains: (operation: Operation, ours: Outcome, peer: Outcome) => boolean;
  /** Shows the difference in its last operation. */
  readonly example: Program;
}

export const knownDifferences: readonly KnownDifference[] = [
  {
    name: "a password is hashed before its request is refused",
    reason: "whoever is not root would keep a processor busy",
    explains: (operation, ours, peer) =>
      operation.kind === "call" &&
      /\/(UserAdd|UserChangePassword)$/.test(operation.path) &&
      peer.text.startsWith("bcrypt: ") &&
      refusals.includes(ours.code),
    example: {
      operations: [...enabled, call(`${auth}UserAdd`, { name: "u", password: "x".repeat(73) })],
    },
  },
];
