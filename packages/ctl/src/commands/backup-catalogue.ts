/** `etcdctl backup list`, `verify` and `set-current`, which work on the histories of a store and contact no member. */

import type { Uncertainty } from "@etcd-ts/api/backuppb";
import type { HistoryReport, RestorableRange } from "@etcd-ts/backup";
import { badArguments, ExitCode, ExitError, humanBytes, stringFlag, table } from "@etcd-ts/cli";
import type { Command, Context } from "../context.js";
import { messageOf } from "../error-text.js";
import { identityFlag, withRepository } from "./backup-store.js";

const historyFlag = stringFlag("history", "only the history with this id");

export const backupListCommand: Command = {
  name: "list",
  needsWholeName: true,
  usage: "<directory> [options]",
  short: "Lists the histories in a directory of backups, with their restorable revisions and gaps",
  flags: [historyFlag, identityFlag],
  run: async (context) => {
    await report(context, "list");
  },
};

export const backupVerifyCommand: Command = {
  name: "verify",
  needsWholeName: true,
  usage: "<directory> [options]",
  short: "Reads all backups in a directory, and fails if a file is missing or damaged",
  flags: [historyFlag, identityFlag],
  run: async (context) => {
    const count = (await report(context, "verify")).flatMap(({ problems }) => problems).length;
    if (count > 0)
      throw new ExitError(ExitCode.error, `the backups have ${count} ${count === 1 ? "problem" : "problems"}`);
  },
};

export const backupSetCurrentCommand: Command = {
  name: "set-current",
  needsWholeName: true,
  usage: "<directory> <history>",
  short: "Records which history a restore takes; no backup is changed or removed",
  run: async ({ args, io }) => {
    const [directory, history] = args;
    if (directory === undefined || history === undefined || args.length > 2) {
      throw badArguments('backup set-current expects <directory> <history>; "etcdctl backup list" shows the histories');
    }
    const { setCurrentHistory } = await import("@etcd-ts/backup");
    const before = await withRepository(directory, { identityFile: "" }, (backups) =>
      setCurrentHistory(backups, history),
    ).catch((error) => {
      throw new ExitError(ExitCode.error, messageOf(error));
    });
    io.out(
      `History ${history} is current${before === undefined || before === history ? "" : `, in place of ${before}`}\n`,
    );
  },
};

export function uncertaintyText({ firstRevision, endRevision, parts }: Uncertainty): string {
  const last = endRevision - 1;
  const revisions = firstRevision === last ? `revision ${last}` : `revisions ${firstRevision} to ${last}`;
  return `Approximate at ${revisions}: ${parts.join(", ")}`;
}

const formats: ReadonlyMap<string, (histories: readonly HistoryReport[]) => string> = new Map([
  ["simple", (histories: readonly HistoryReport[]) => histories.map(simpleText).join("")],
  ["table", tableText],
  ["json", jsonText],
]);

async function report({ args, flags, io }: Context, name: "list" | "verify"): Promise<readonly HistoryReport[]> {
  const [directory] = args;
  if (directory === undefined || args.length > 1) {
    throw badArguments(`backup ${name} expects one argument <directory>; to back up into "${name}", write ./${name}`);
  }
  const format = formats.get(flags.string("write-out"));
  if (format === undefined) throw badArguments(`backup ${name} writes ${[...formats.keys()].join(", ")}`);
  const { listBackups, refusalToChoose, verifyBackups } = await import("@etcd-ts/backup");
  const inspect = name === "list" ? listBackups : verifyBackups;
  const identityFile = flags.string("identity-file");
  const { histories, refusal } = await withRepository(directory, { identityFile }, async (backups) => ({
    histories: await inspect(backups, { history: flags.string("history") || undefined }),
    refusal: name === "verify" ? await refusalToChoose(backups) : undefined,
  })).catch((error) => {
    throw new ExitError(ExitCode.error, messageOf(error));
  });
  if (histories.length === 0) throw new ExitError(ExitCode.error, `${directory} has no backups`);
  io.out(format(histories));
  if (refusal !== undefined) io.error(`Warning: a restore of the latest state would refuse: ${refusal}\n`);
  return histories;
}

function gapTexts({ gaps = [] }: HistoryReport): readonly string[] {
  return gaps.map(({ firstRevision: first, lastRevision: last, afterHistory }) => {
    const revisions = first === last ? `revision ${last}` : `revisions ${first} to ${last}`;
    const were = first === last ? "was" : "were";
    if (afterHistory === undefined) return `${revisions} ${were} compacted before a backup, and cannot be restored`;
    return `neither history ${afterHistory} nor this one has ${revisions}`;
  });
}

function simpleText(history: HistoryReport): string {
  const { id, clusterId, sizeBytes, ranges, problems, isEncrypted } = history;
  const lines = [`History ${id} of cluster ${clusterText(clusterId)}, ${humanBytes(sizeBytes)}${statusText(history)}`];
  for (const range of ranges) {
    const { format, firstRevision, lastRevision, fileCount, uncertainties } = range;
    const files = `${fileCount} ${fileCount === 1 ? "file" : "files"}${format === 1 ? " in backup format 1" : ""}`;
    const size = humanBytes(range.sizeBytes);
    lines.push(`  Revisions ${firstRevision} to ${lastRevision}, backed up ${timesText(range)}, ${files}, ${size}`);
    lines.push(...uncertainties.map((uncertainty) => `    ${uncertaintyText(uncertainty)}`));
  }
  if (history.writer !== undefined) lines.push(`  ${writerText(history)}`);
  if (isEncrypted === true)
    lines.push("  Encrypted: listed from names alone; --identity-file shows what is approximate");
  lines.push(...gapTexts(history).map((gap) => `  Gap: ${gap}`));
  if (history.warning !== undefined) lines.push(`  Warning: ${history.warning}`);
  lines.push(...problems.map((problem) => `  Problem: ${problem}`));
  return `${lines.join("\n")}\n`;
}

function tableText(histories: readonly HistoryReport[]): string {
  const rows = histories.flatMap(({ id, clusterId, ranges }) =>
    ranges.map((range) => [
      ...[id, clusterText(clusterId), `${range.firstRevision} to ${range.lastRevision}`, timesText(range)],
      ...[String(range.fileCount), humanBytes(range.sizeBytes)],
      [...new Set(range.uncertainties.flatMap(({ parts }) => parts))].join(", "),
    ]),
  );
  const problems = histories.flatMap(({ id, problems }) => problems.map((text) => `Problem in ${id}: ${text}\n`));
  const gaps = histories.flatMap((history) => gapTexts(history).map((text) => `Gap in ${history.id}: ${text}\n`));
  const warnings = histories.map(({ id, warning }) => (warning === undefined ? "" : `Warning in ${id}: ${warning}\n`));
  const heads = ["history", "cluster", "revisions", "backed up", "files", "size", "partly approximate"];
  const writers = histories.map((history) => `History ${history.id}${statusText(history)}: ${writerText(history)}\n`);
  return table(heads, rows) + writers.join("") + gaps.join("") + warnings.join("") + problems.join("");
}

function statusText({ status }: HistoryReport): string {
  return status === undefined ? "" : ` (${status})`;
}

function writerText({ writer = "an unknown member", aliveAt, unsavedRevision, predecessor }: HistoryReport): string {
  const alive = aliveAt === undefined ? "" : `, last alive ${aliveAt.toISOString().replace(/\.\d+/, "")}`;
  const unsaved = unsavedRevision === undefined ? "" : ` at revision ${unsavedRevision}, which was not backed up yet`;
  return `Written by ${writer}${alive}${unsaved}${predecessor === undefined ? "" : `; comes from history ${predecessor}`}`;
}

function jsonText(histories: readonly HistoryReport[]): string {
  const plain = histories.map((history) => ({ ...history, clusterId: history.clusterId?.toString(16) ?? null }));
  return `${JSON.stringify(plain)}\n`;
}

function clusterText(clusterId: bigint | undefined): string {
  return clusterId?.toString(16) ?? "unknown";
}

function timesText({ firstTime, lastTime }: RestorableRange): string {
  const [first, last] = [firstTime, lastTime].map((time) => time.toISOString().replace(/\.\d+/, ""));
  return first === last ? `${first}` : `${first} to ${last}`;
}
