/**
 * Compares a running member with a file's proof by its recent changes alone: without a snapshot, a download or a private key.
 * Where that shows too little, the caller compares a snapshot instead (compare.ts).
 */

import type { FileHeader, Position, Proof } from "@etcd-ts/api/backuppb";
import { isCompactedError } from "@etcd-ts/client";
import { isLater } from "../backup-file.js";
import { type History, lastFileOf } from "../catalogue.js";
import type { RecordVisitor } from "../changes-file.js";
import { digesterOf } from "../digester.js";
import { checkPositions } from "../lineage.js";
import type { Pacer } from "../pacer.js";
import { checkState, combined, confirms, type Finding, keysDiffer, SpanCheck, silent } from "../proof-check.js";
import type { MemberJournal, SourceMember } from "../source-member.js";
import type { RecordBuffer } from "./record-buffer.js";

/** A member that has applied all that the cluster had committed when the file was listed. */
export interface Witness {
  readonly member: SourceMember;
  readonly position: Position;
  readonly journal: MemberJournal | undefined;
  /** Changes up to the file's revision that the member may have compacted. */
  readonly buffer?: RecordBuffer | undefined;
}

export interface Replayed {
  readonly finding: Finding;
  /** A snapshot need not be compared. */
  readonly isConclusive: boolean;
}

/** How many of the last revisions are read again. */
export const replayedCountMax = 20_000;
/** Two clusters do not make this many equal revisions in a row by chance. */
const conclusiveCount = 1000;

/** Compares what followed `since`, as far as the member still has it. Its journal has the changes after that index. */
export async function replay(
  witness: Witness,
  end: Position,
  header: FileHeader | undefined,
  since: Pick<Position, "index" | "revision">,
  pacer: Pacer,
): Promise<Replayed> {
  const byPosition = checkPositions(witness, { position: end, header });
  const proof = header?.proof;
  if (byPosition.kind !== "silent" || proof === undefined) {
    return { finding: byPosition, isConclusive: byPosition.kind !== "silent" };
  }
  const { journal } = witness;
  const journaledAfter = Math.max(since.index, journal?.start.index ?? Number.POSITIVE_INFINITY);
  const spans = await checkRecords(witness, proof, since.revision, pacer);
  const byKeys = spans.after <= 1 || spans.after < spans.last ? confirms : silent;
  const finding = combined([
    spans.isMatching ? byKeys : keysDiffer(proof.revision),
    checkState(proof, journaledAfter, journal?.changes ?? []),
  ]);
  const isAllCompared = spans.after <= 1 && proof.state !== undefined && journaledAfter <= proof.state.after;
  return { finding, isConclusive: isAllCompared || spans.last - spans.after >= conclusiveCount };
}

/** Compares the spans of a proof after a revision, as far as they are not compacted. */
export async function checkRecords(
  { member, buffer }: Pick<Witness, "member" | "buffer">,
  proof: Proof,
  since: number,
  pacer: Pacer,
): Promise<SpanCheck> {
  const digester = digesterOf(proof);
  for (let knownAfter = Math.max(since, buffer?.after ?? 0); ;) {
    const check = new SpanCheck(proof.records ?? { after: proof.revision, spans: [] }, knownAfter);
    const visit: RecordVisitor = (record) => {
      check.add(record.main, digester.ofRecord(record));
      return pacer.step();
    };
    try {
      if (buffer !== undefined) await buffer.each(check.after, check.last, pacer, visit);
      else if (check.after < check.last) await member.eachRecord(check.after + 1, check.last, visit);
      return check;
    } catch (error) {
      if (!isCompactedError(error)) throw error;
      knownAfter = Math.max(error.compactRevision, check.after + 1);
    }
  }
}

/** Whether a chain leads to the history's last file. */
export function isRestorable({ chains, newest }: History): boolean {
  const chain = chains.at(-1);
  return chain?.state !== undefined && !isLater(newest, lastFileOf(chain));
}
