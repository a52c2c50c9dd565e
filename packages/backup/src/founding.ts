/** The backup that a new cluster starts from. */

import { createHash } from "node:crypto";
import { lastFileOf } from "./catalogue.js";
import { hashOf } from "./key-hash.js";
import { OpenChain } from "./open-chain.js";
import { Pacer } from "./pacer.js";
import type { Repository } from "./repository.js";
import { type FoundRestorePoint, findRestorePoint } from "./restoring.js";

export interface FoundingBackup {
  readonly point: FoundRestorePoint;
  /** Of the history, the Raft index, the revision and the keys. Founders with the same one have the same state. */
  readonly fingerprint: string;
}

export interface FoundingChoice {
  readonly history?: string | undefined;
  /** The id of a cluster that other founders are already running. */
  readonly runningClusterId?: bigint | undefined;
}

/** The latest state of a history, with all its keys read and verified. Rejects as `findRestorePoint` does. */
export async function findFoundingBackup(repository: Repository, choice: FoundingChoice): Promise<FoundingBackup> {
  const { runningClusterId } = choice;
  // A founder that starts late must not take the backups that the others have made since.
  const running = runningClusterId === undefined ? [] : await repository.histories();
  const predecessor = running.find(({ clusterId }) => clusterId === runningClusterId)?.predecessor;
  const point = await findRestorePoint(repository, undefined, { history: choice.history ?? predecessor });
  const { chain, revision, history } = point;
  const bounds = { revision, compactRevision: revision };
  const hash = await OpenChain.use(chain, new Pacer(), (backup) => hashOf(backup, bounds));
  const facts = [history.id, lastFileOf(chain).origin?.index ?? 0, revision, hash];
  return { point, fingerprint: createHash("sha256").update(facts.join(" ")).digest("hex").slice(0, 32) };
}
