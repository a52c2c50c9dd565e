/** A member, a directory for its backups and an age key, which `useStoreFixture` makes anew for each test of a file. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type BackupOptions, findRestorePoint, Repository, type TakenBackup, takeBackup } from "@etcd-ts/backup";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { afterEach, beforeEach, vi } from "vitest";
import { restoredStateOf } from "./state.js";
import { Subject } from "./subject.js";

export const day = 86_400_000;
export let root: string;
export let store: string;
export let subject: Subject;
export let key: { readonly identityFile: string; readonly recipients: readonly string[] };
/** Called after the test, the last one first. */
export let closers: (() => Promise<void>)[];

export function useStoreFixture(): void {
  beforeEach(async () => {
    root = mkdtempSync(join(tmpdir(), "etcd-backup-rules-"));
    store = join(root, "store");
    subject = await Subject.start("ours", join(root, "data"));
    closers = [() => subject.stop()];
    const identity = await generateIdentity();
    key = { identityFile: join(root, "key"), recipients: [await identityToRecipient(identity)] };
    writeFileSync(key.identityFile, identity);
  });
  afterEach(async () => {
    vi.useRealTimers();
    for (const close of closers.reverse()) await close();
    rmSync(root, { recursive: true });
  });
}

export function put(name: string, value = "1", { client }: Subject = subject): Promise<unknown> {
  return client.kv.put(name, value);
}

/** Opens the store with the private key. */
export function read<Result>(use: (backups: Repository) => Promise<Result>): Promise<Result> {
  return Repository.use(store, { identityFile: key.identityFile }, use);
}

export function backUp(
  options: Partial<BackupOptions> = {},
  recipients: readonly string[] = key.recipients,
): Promise<TakenBackup> {
  return Repository.use(store, { recipients }, (backups) =>
    takeBackup(subject.client, backups, { fullIntervalMs: 1e12, keptMs: 0, newHistory: "refuse", ...options }),
  );
}

/** The state that a restore gives. By default it is the latest of the current history. */
export function restored(history?: string, revision?: number): ReturnType<typeof restoredStateOf> {
  return read((backups) => findRestorePoint(backups, revision, { history }).then(restoredStateOf));
}

/** Starts a second member on the directory `name` under `root`, until the test ends. */
export async function startOther(name: string, flags: Readonly<Record<string, string>> = {}): Promise<Subject> {
  const other = await Subject.start("ours", join(root, name), flags);
  closers.push(() => other.stop());
  return other;
}
