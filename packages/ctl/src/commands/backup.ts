/** `etcdctl backup`: into a directory, a full backup or the changes since the last one. */

import { basename } from "node:path";
import { shellWord } from "@etcd-ts/api";
import type { Backups, TakenBackup } from "@etcd-ts/backup";
import { badArguments, ExitCode, ExitError, flag, humanBytes, ProgressBar, stringFlag } from "@etcd-ts/cli";
import type { Command, Context } from "../context.js";
import { messageOf } from "../error-text.js";
import { explainUnreachable } from "../unreachable.js";
import {
  backupListCommand,
  backupSetCurrentCommand,
  backupVerifyCommand,
  uncertaintyText,
} from "./backup-catalogue.js";
import { follow } from "./backup-follow.js";
import { backupRestoreCommand } from "./backup-restore.js";
import { chooseSource, sourcesOf } from "./backup-source.js";
import { identityFlag, withRepository } from "./backup-store.js";
import { groups } from "./groups.js";

export const backupCommand: Command = {
  name: "backup",
  usage: "<directory> [options]",
  short: "Backs up what has changed since the last backup in a directory",
  long: `Backs up what has changed since the last backup in a directory.

The first backup is a full snapshot; later ones are incremental. Each is read back and verified before it is
accepted. "etcdutl snapshot restore <directory> --revision=N" restores any revision that they cover, with the leases,
users, roles and alarms of that revision. You can also back up a learner, or a member without a quorum.

All backup commands take s3://bucket/prefix or file:///path in place of the directory; files are compressed there.`,
  examples: `  # Every hour, from a timer
  etcdctl backup /var/backups/etcd

  # Take a full backup now, and keep the revisions of the last month
  etcdctl backup /var/backups/etcd --full --retention=720h

  # Also copy the files to another location
  etcdctl backup /var/backups/etcd --copy-command='aws s3 cp - "s3://backups/$ETCD_BACKUP_NAME"'

  # List what can be restored
  etcdctl backup list /var/backups/etcd`,
  group: groups.maintenance,
  commands: [backupListCommand, backupRestoreCommand, backupSetCurrentCommand, backupVerifyCommand],
  flags: [
    stringFlag(
      "copy-command",
      "shell command that receives each file not yet copied on its standard input, with the name in ETCD_BACKUP_NAME; if it fails, so does this command",
    ),
    {
      name: "copy-timeout",
      type: "duration",
      default: "0s",
      help: "time after which the copy of one file is killed. 0 is a minute, or --command-timeout, plus a second for each MiB",
    },
    flag("follow", "keep running, and ship the changes every second"),
    flag("full", "always take a full backup"),
    {
      name: "full-interval",
      type: "duration",
      default: "24h0m0s",
      help: "interval between full backups",
    },
    identityFlag,
    flag(
      "new-history",
      "if the directory has backups of another cluster, or of this one before it lost data or was restored, begin a history beside them",
    ),
    { name: "recipient", type: "strings", default: "", help: "public age key (age1...) to encrypt the files to" },
    {
      name: "retention",
      type: "duration",
      takesDays: true,
      default: "168h0m0s",
      help: "how far back any revision can be restored; older backups of the same history are removed. 0 keeps all. The store records it; without the flag, the recorded one applies",
    },
  ],
  run: backUp,
};

async function backUp({ args, flags, connect, io }: Context): Promise<void> {
  const [directory] = args;
  if (directory === undefined || args.length > 1) throw badArguments("backup expects one argument <directory>");
  for (const name of ["retention", "copy-timeout"]) {
    if (flags.durationMs(name) < 0) throw badArguments(`--${name} must not be negative`);
  }
  if (flags.bool("follow") && (flags.bool("full") || flags.string("copy-command") !== "")) {
    throw badArguments("--follow cannot be combined with --full or --copy-command");
  }
  // An unset shell variable must not turn encryption off.
  if (flags.has("recipient") && flags.strings("recipient").length === 0) throw badArguments("--recipient is empty");
  const connected = await connect();
  const { CopyError, takeBackup } = await import("@etcd-ts/backup");
  let bar: ProgressBar | undefined;
  try {
    const keys = { identityFile: flags.string("identity-file"), recipients: flags.strings("recipient") };
    const options = {
      isFull: flags.bool("full"),
      fullIntervalMs: flags.durationMs("full-interval"),
      keptMs: flags.durationMs("retention"),
      isKeptMsDefault: !flags.has("retention"),
      newHistory: flags.bool("new-history") ? "unless-proven" : "refuse",
      copyCommand: flags.string("copy-command"),
      copyTimeoutMs: flags.durationMs("copy-timeout") || undefined,
      timeoutMs: flags.has("command-timeout") ? flags.durationMs("command-timeout") : undefined,
      // The copy command is in a process group of its own, which a terminal's Ctrl-C does not reach.
      signal: io.interruption(),
      onProgress: (size: number, total: number) => {
        bar ??= new ProgressBar(io.terminal, { total, unit: "bytes" });
        bar.show(size);
      },
    } as const;
    if (flags.bool("follow")) return await follow(connected, directory, keys, options, io);
    const take = async (backups: Backups): Promise<TakenBackup> =>
      takeBackup((await chooseSource(connected, sourcesOf(connected))).client, backups, options);
    const isPlain = !directory.includes("://") && keys.recipients.length === 0 && keys.identityFile === "";
    const backup = await (isPlain ? take(directory) : withRepository(directory, keys, take)).finally(() => bar?.end());
    io.out(reportText(backup, directory));
  } catch (error) {
    if (error instanceof CopyError) io.out(reportText(error.backup, directory));
    explainUnreachable(error, connected.endpoints, io);
    throw new ExitError(ExitCode.error, messageOf(error));
  }
}

function reportText(backup: TakenBackup, directory: string): string {
  const { reason, source, history, isNewHistory, uncertainties, removed } = backup;
  const lines = [savedText(backup)];
  if (reason !== undefined) lines.push(`A full backup: ${reason}`);
  if (reason !== undefined || !source.isCurrent) lines.push(sourceText(backup));
  if (isNewHistory) {
    const restore =
      backup.isDefaultHistory === true ? "uses the new one unless they get later revisions" : "needs --history";
    lines.push(`History ${history} is new; the earlier ones are kept, and a restore ${restore}`);
  }
  if (backup.isDefaultHistory === false) {
    lines.push(
      `A restore does not take these backups as the current ones. Compare the histories: etcdctl backup list ${shellWord(directory)}`,
      "If a member or --follow is backing this cluster up into another history, that one should be current.",
      `Otherwise, if restores should give this cluster's present data instead of another history's, run: etcdctl backup set-current ${shellWord(directory)} ${history}`,
    );
  }
  lines.push(...uncertainties.map(uncertaintyText));
  if (removed > 0) lines.push(`Removed ${removed} expired full backups with their changes`);
  if (backup.isRetentionUnknown === true) {
    lines.push("Nothing is removed, because the store records no retention; give --retention once to set it");
  }
  return `${lines.join("\n")}\n`;
}

function savedText({ file, revision, isCompared }: TakenBackup): string {
  if (file === undefined) return `Nothing has changed since revision ${revision}`;
  const { first, last, path, sizeBytes } = file;
  let what = `Revisions ${first} to ${last}`;
  if (first === 0) what = `All up to revision ${last}`;
  else if (first > last) what = `Changes to leases, users, roles, alarms or compaction at revision ${last}`;
  const check = isCompared ? "restored and found identical" : "checked against the snapshot's checksum";
  return `${what} saved as ${basename(path)} (${humanBytes(sizeBytes)}), ${check}`;
}

function sourceText({ source: { clusterId, memberId, isLearner, isCurrent }, history }: TakenBackup): string {
  const of = `Of cluster ${clusterId.toString(16)}, history ${history}, from member ${memberId.toString(16)}`;
  if (isCurrent) return of;
  return `${of}, ${isLearner ? "a learner" : "which has no quorum"}: the cluster may have later revisions`;
}
