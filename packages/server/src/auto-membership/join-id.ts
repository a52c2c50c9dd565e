/**
 * The ids that processes with `--join` draw for themselves. The member list does not say who added a learner, and a
 * silent one cannot be asked. So these ids have a fixed tag, by which any leader tells them from those of `member add`.
 */

import type { Random } from "../env.js";
import { hex } from "./exchange.js";
import { idOf } from "./messages.js";

/** The lowest 16 bits stay random, because they keep the members' request ids apart. */
const tagMask = 0xff_ffff_0000n;
const tag = 0xe7_cd15_0000n;

/** Raft reserves 0 and the highest ids. */
export function drawJoinId(random: Pick<Random, "bytes">): bigint {
  return ((idOf(hex(random.bytes(8))) >> 1n) & ~tagMask) | tag | 1n;
}

/** It is false for the ids that releases before 1.2 drew, and true for one in 2^24 of all others. */
export function isJoinId(id: bigint): boolean {
  return (id & tagMask) === tag;
}
