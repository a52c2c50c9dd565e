/** Reads the index checkpoint at a start. It changes no file. A checkpoint that cannot be used costs a scan of all rows. */

import { type Backend, CheckpointLoader, type KeyIndex, type RestoringIndex, readApplied } from "@etcd-ts/store";
import type { Env } from "../../env.js";
import { isDamage } from "../checksums/damage.js";
import {
  baseFrame,
  baseName,
  changesName,
  changesStart,
  checkpointDirectory,
  databaseIdentity,
  FrameFile,
} from "./checkpoint-files.js";
import { type CheckpointFacts, changeLogBytesMax } from "./checkpointer.js";

export interface LoadedCheckpoint {
  readonly rows: RestoringIndex;
  readonly facts: CheckpointFacts;
}

export async function loadCheckpoint(
  env: Pick<Env, "digest" | "disk" | "logger">,
  memberDirectory: string,
  backend: Backend,
  owner: Uint8Array | undefined,
): Promise<LoadedCheckpoint | undefined> {
  const directory = checkpointDirectory(memberDirectory);
  try {
    if (owner === undefined || !(await env.disk.exists(`${directory}/${baseName}`))) return undefined;
    const { loader, facts } = await load(env, directory, backend, await databaseIdentity(env, memberDirectory, owner));
    // An older copy that is laid over the directory leaves such files. A later start could take them for its own changes.
    const stray = (await env.disk.list(directory)).find((name) => (changesStart(name) ?? 0) > loader.revision);
    if (stray !== undefined) throw new Error(`${stray} does not continue it`);
    const loaded = { rows: loader.finish(changeLogBytesMax), facts };
    env.logger.log("info", "loaded the index checkpoint", { revision: loaded.rows.newestMain });
    return loaded;
  } catch (error) {
    if (isDamage(error)) throw error;
    const reason = error instanceof Error ? error.message : String(error);
    env.logger.log("warn", "ignored the index checkpoint; reading all keys from the database", { reason });
    return undefined;
  }
}

/** For a database whose rows cannot be trusted: of `backend` only the table `meta` is read. Undefined when there is none that fits. */
export async function readCheckpoint(
  env: Pick<Env, "digest" | "disk">,
  memberDirectory: string,
  backend: Backend,
  owner: Uint8Array | undefined,
): Promise<{ readonly index: KeyIndex; readonly revision: number } | undefined> {
  if (owner === undefined) return undefined;
  try {
    const identity = await databaseIdentity(env, memberDirectory, owner);
    const { loader } = await load(env, checkpointDirectory(memberDirectory), backend, identity);
    return { index: loader.end(), revision: loader.revision };
  } catch {
    return undefined;
  }
}

async function load(
  { disk, digest }: Pick<Env, "digest" | "disk">,
  directory: string,
  backend: Backend,
  identity: number,
): Promise<{ readonly loader: CheckpointLoader; readonly facts: CheckpointFacts }> {
  const open = async (name: string): Promise<FrameFile> =>
    new FrameFile(await disk.open(`${directory}/${name}`, "read"), digest, identity);
  const base = await open(baseName);
  const loader = await loadBase(base, backend).finally(() => base.close());
  const names = await disk.list(directory);
  let changesBytes = 0;
  let changesFiles = 0;
  // A torn or damaged frame ends its file. The rows of the database stand in for what is missing.
  for (let from = -1; from < loader.revision && names.includes(changesName(loader.revision)); changesFiles++) {
    from = loader.revision;
    const file = await open(changesName(from));
    await loadChanges(file, loader, backend).finally(() => file.close());
    changesBytes += file.offset;
  }
  const facts = { identity, baseBytes: base.offset, changesBytes, changesFiles };
  return { loader, facts };
}

async function loadBase(file: FrameFile, backend: Backend): Promise<CheckpointLoader> {
  const head = await file.read();
  if (head?.numbers[0] !== baseFrame.head) throw new Error("it is damaged or belongs to another database");
  const loader = new CheckpointLoader(backend, { revision: head.numbers[1], compactedRevision: head.numbers[2] });
  let frame = await file.read();
  for (; frame?.numbers[0] === baseFrame.piece; frame = await file.read()) loader.addBasePiece(frame.body);
  if (frame?.numbers[0] !== baseFrame.end) throw new Error(`it is damaged at offset ${file.offset}`);
  refuseIfAhead(frame.numbers[1], backend);
  return loader;
}

async function loadChanges(file: FrameFile, loader: CheckpointLoader, backend: Backend): Promise<void> {
  for (let frame = await file.read(); frame !== undefined; frame = await file.read()) {
    const [fromRevision, toRevision, appliedIndex] = frame.numbers;
    refuseIfAhead(appliedIndex, backend);
    loader.addChanges({ fromRevision, toRevision, bytes: frame.body });
  }
}

/** That happens when an older copy of the database was put back. */
function refuseIfAhead(appliedIndex: number, backend: Backend): void {
  if (appliedIndex > readApplied(backend).index) throw new Error("it is ahead of the database");
}
