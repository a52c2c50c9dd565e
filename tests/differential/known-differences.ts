/**
 * Where our answers are meant to differ from Go etcd's. Each difference carries a program that shows it; a run fails if
 * the program shows none, so that this table cannot outlive its reasons. See docs/reference/differences.md.
 */

import { isDeepStrictEqual } from "node:util";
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
  {
    name: "a keys-only range returns each key's lease",
    reason: "etcd 3.6 returns it, and clients rely on that",
    explains: (operation, ours, peer) =>
      // Damage to a request can set the field too.
      (operation.kind === "raw" || hasKeysOnly(operation)) &&
      isDeepStrictEqual(withoutLeases(ours), withoutLeases(peer)),
    example: {
      operations: [
        call("/etcdserverpb.Lease/LeaseGrant", { ID: 1, TTL: 600 }),
        call("/etcdserverpb.KV/Put", { key: Buffer.from("a"), lease: 1 }),
        call("/etcdserverpb.KV/Range", { key: Buffer.from("a"), keys_only: true }),
      ],
    },
  },
];

function hasKeysOnly(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return false;
  return ("keys_only" in value && value.keys_only === true) || Object.values(value).some(hasKeysOnly);
}

/** A copy in which the keys of ranges have no lease unless they have a value. */
function withoutLeases(outcome: Outcome): unknown {
  const strip = (kv: { readonly value?: unknown }): object => (kv.value ? kv : { ...kv, lease: undefined });
  return JSON.parse(JSON.stringify(outcome, (key, value) => (key === "kvs" ? value.map(strip) : value)));
}
