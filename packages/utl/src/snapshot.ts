import { latin1FromBytes } from "@etcd-ts/api";
import type { ImageFile } from "@etcd-ts/bbolt";
import {
  badArguments,
  type Command,
  type FlagSpec,
  type FlagValues,
  flag,
  humanBytes,
  type Invocation,
  type OutputStream,
  ProgressBar,
  parsePastTime,
  shownUrl,
  stringFlag,
  textOf,
} from "@etcd-ts/cli";
import {
  checkStoppedMember,
  convertToGo,
  eachRow,
  imageStatus,
  isDamage,
  liveDirectory,
  openImage,
  parseUrlList,
  recordedDamage,
  restoreSnapshot,
  saveImage,
  Wal,
  withStoppedMember,
  writeRestoredHistory,
} from "@etcd-ts/server/internal";
import { parseInitialCluster } from "@etcd-ts/store";
import { directoryFlags } from "./convert.js";
import { directoriesOf } from "./data-directory.js";
import { dataDirOf, useImage, withFile, withImage } from "./image.js";
import { formatOf } from "./print.js";
import { parentOf, type ToolEnv } from "./tool-env.js";

/** What etcd's database would reserve; ours grows with its data. */
const mapSizeBytes = 10 * 2 ** 30;

const restoreFlags: readonly FlagSpec[] = [
  stringFlag("data-dir", "Path to the output data directory"),
  stringFlag("wal-dir", "Path to the WAL directory (use --data-dir if none given)"),
  stringFlag("initial-cluster", "Initial cluster configuration for restore bootstrap", "default=http://localhost:2380"),
  stringFlag(
    "initial-cluster-token",
    "Initial cluster token for the etcd cluster during restore bootstrap",
    "etcd-cluster",
  ),
  stringFlag(
    "initial-advertise-peer-urls",
    "List of this member's peer URLs to advertise to the rest of the cluster",
    "http://localhost:2380",
  ),
  stringFlag("name", "Human-readable name for this member", "default"),
  flag("skip-hash-check", "Ignore snapshot integrity hash value (required if copied from data directory)"),
  {
    name: "initial-memory-map-size",
    type: "uint",
    default: String(mapSizeBytes),
    help: "Initial memory map size of the database in bytes. It uses the default value if not defined or defined to 0",
  },
  {
    name: "bump-revision",
    type: "uint",
    default: "0",
    help: "How much to increase the latest revision after restore; 0 keeps it and all history. Without this flag, the clock decides",
  },
  flag(
    "mark-compacted",
    "Mark the latest revision after restore as the point of scheduled compaction (required if --bump-revision > 0, disallowed if it is 0)",
  ),
  {
    name: "revision",
    type: "uint",
    default: "0",
    help: "Revision to restore from a directory or URL of backups; the last by default",
  },
  stringFlag("history", "History to restore from a directory or URL of backups; the current one by default"),
  stringFlag("identity-file", "File with the private age key for a directory or URL of backups"),
  stringFlag("time", "Time to restore from a directory or URL of backups, such as 2026-12-24T09:30:00Z or -15m"),
  flag("for-go", "Write a data directory for Go etcd"),
];

export function snapshotCommand(env: ToolEnv): Command<Invocation> {
  return {
    name: "snapshot",
    short: "Manages etcd node snapshots",
    commands: [
      {
        name: "restore",
        usage: "<filename> --data-dir {output dir} [options]",
        short: "Restores an etcd member snapshot to an etcd directory",
        long: `Restores an etcd member snapshot to an etcd directory.

The file may be a pipe, or - for standard input. It is then copied to a temporary file beside the data directory.

A directory of "etcdctl backup" may stand in the place of the file; --revision=N says which of its revisions, by default
the last, and --history=ID which of its histories, by default the current one. --time=2026-12-24T09:30:00Z or
--time=-15m restores the state at a time. s3://bucket/prefix and file:///path may stand there too, with
--identity-file=FILE if the backups are encrypted. --for-go writes a directory that Go etcd starts from.

The restored cluster raises its revision above every revision that the old one can have used, and compacts, so that clients
read their keys again. --bump-revision=N adds exactly N instead, and --bump-revision=0 keeps the revision and all history.`,
        flags: restoreFlags,
        run: (invocation) => restore(env, invocation),
      },
      {
        name: "save",
        usage: "<filename> --data-dir {data dir}",
        short: "Saves a snapshot of a stopped member; use etcdctl for a running one",
        flags: [
          ...directoryFlags,
          flag(
            "without-wal",
            "Save the database as it is, when the WAL is lost or damaged; the latest writes may be missing",
          ),
        ],
        run: (invocation) => save(env, invocation),
      },
      {
        name: "status",
        usage: "<filename>",
        short: "Gets backend snapshot status of a given file",
        run: (invocation) => status(env, invocation),
      },
    ],
  };
}

async function save(env: ToolEnv, { args, flags, io }: Invocation): Promise<void> {
  const [file] = args;
  if (file === undefined || args.length > 1) throw badArguments("snapshot save expects one argument");
  const member = {
    config: directoriesOf(flags.string("data-dir"), flags.string("wal-dir")),
    scratchDirectory: `${file}.tmp`,
    ignoresLog: flags.bool("without-wal"),
    isReadOnly: true,
    appliesWholeLog: true,
  };
  await refuseOutvoted(env, member.config.dataDir);
  const output = await io.openOutput(file);
  if (output === undefined) {
    await withStoppedMember(env, member, (image) => saveImage(env, image, file, { hasChecksum: true }));
    return io.out(`Snapshot saved at ${file}\n`);
  }
  await env.withScratch([], (scratch) =>
    withStoppedMember(env, { ...member, scratchDirectory: `${scratch}/copy` }, (image) =>
      streamImage(env, image.pieces(), output),
    ),
  );
  io.error(`Snapshot written to ${output.name}\n`);
}

async function streamImage(
  { digest }: ToolEnv,
  pieces: AsyncIterable<Uint8Array>,
  output: OutputStream,
): Promise<void> {
  const sum = digest.startSha256();
  for await (const piece of pieces) {
    sum.update(piece);
    await output.write(piece);
  }
  await output.write(sum.finish());
  output.end();
}

/** Such data match their checksums, so reading them finds nothing. */
async function refuseOutvoted({ disk }: ToolEnv, dataDir: string | undefined): Promise<void> {
  const directory = dataDir === undefined ? undefined : await liveDirectory(disk, `${dataDir}/member`);
  const finding = directory === undefined ? undefined : await recordedDamage(disk, directory);
  if (finding?.kind !== "outvoted") return;
  throw new Error(`the member in ${dataDir} has recorded damage: ${finding.text}; see docs/incidents/damaged-data.md`);
}

/** A snapshot's hash says that it is as it was saved, not that its rows make sense. Removes the directories if not. */
async function checkRestored(
  env: ToolEnv,
  member: Parameters<typeof checkStoppedMember>[1],
  file: string,
): Promise<void> {
  const { config } = member;
  try {
    await checkStoppedMember(env, member);
  } catch (error) {
    await env.disk.remove(`${config.dataDir}/member`);
    if (config.walDir !== undefined) await Wal.remove(env.disk, config.walDir);
    throw new Error(`a member cannot start on the data in ${file}: ${isDamage(error) ? error.finding : textOf(error)}`);
  }
}

async function status(env: ToolEnv, { args, flags, io }: Invocation): Promise<void> {
  const [file] = args;
  if (file === undefined || args.length > 1) throw badArguments("snapshot status requires exactly one argument");
  const format = formatOf(flags);
  const report = await withImage(env, file, flags, (image) => imageStatus(image, env.digest));
  const { hash, revision, totalKey, totalSize, version } = report;
  io.out(
    format({
      heads: ["hash", "revision", "total keys", "total size", "version"],
      row: [hash.toString(16), String(revision), String(totalKey), humanBytes(totalSize), version],
      json: { ...report },
      fields: [
        ["Hash", hash],
        ["Revision", revision],
        ["Keys", totalKey],
        ["Size", totalSize],
        ["Version", version],
      ],
    }),
  );
}

/** What is wrong with them is told without the words that a member puts before it. */
function checkUrls(flags: FlagValues): void {
  const advertised = parseUrlList(flags.string("initial-advertise-peer-urls"));
  if (advertised.kind === "refused") throw new Error(advertised.error);
  const cluster = parseInitialCluster(flags.string("initial-cluster"));
  if (cluster.kind === "invalid") throw new Error(cluster.message);
}

/** Of `--time`. */
function timeOf(flags: FlagValues, nowMs: number): Date | undefined {
  if (!flags.has("time")) return undefined;
  const text = flags.string("time");
  const time = parsePastTime(text, nowMs);
  const cluster = parseInitialCluster(flags.string("initial-cluster"));
  // Members that restore at different moments would start with different data.
  if (text.startsWith("-") && cluster.kind !== "invalid" && cluster.cluster.size > 1) {
    throw badArguments(`all members must restore the same state: give each --time=${time.toISOString()}`);
  }
  return time;
}

async function restore(env: ToolEnv, { args, flags, io }: Invocation): Promise<void> {
  const [file] = args;
  if (file === undefined || args.length > 1) throw badArguments("snapshot restore requires exactly one argument");
  const time = timeOf(flags, env.clock.wallTime());
  const isUrl = file.includes("://");
  let bar: ProgressBar | undefined;
  const onDownload = (size: number, total: number): void => {
    bar ??= new ProgressBar(io.terminal, { total, unit: "bytes" });
    bar.show(size, total);
  };
  const bump = bumpOf(flags);
  const name = flags.string("name");
  const dataDir = flags.string("data-dir") || `${name}.etcd`;
  const options = {
    revision: flags.number("revision") || undefined,
    history: flags.string("history") || undefined,
    time,
    repository: { identityFile: flags.string("identity-file") || undefined, onDownload },
    name,
    initialCluster: flags.string("initial-cluster"),
    initialClusterToken: flags.string("initial-cluster-token"),
    advertisedPeerUrls: flags.string("initial-advertise-peer-urls").split(","),
    dataDir,
    walDir: flags.string("wal-dir") || undefined,
    skipHashCheck: flags.bool("skip-hash-check"),
    bumpRevision: bump,
  };
  checkUrls(flags);
  await refuseOutvoted(env, dataDirOf(file));
  const initial = parseInitialCluster(options.initialCluster);
  const founders = initial.kind === "invalid" ? [] : [...initial.cluster];
  const peerUrls = founders.flatMap(([, urls]) => urls);
  const restoreFrom = async (path: string) => {
    if (!isUrl && !(await env.disk.exists(path))) throw new Error(`open ${path}: no such file or directory`);
    const result = await restoreSnapshot(env, { ...options, file: path }).finally(() => bar?.end());
    if (result.backup !== undefined) return { ...result, memberIds: [] };
    return { ...result, memberIds: await useImage(env, path, (image) => replacedMemberIds(image, peerUrls)) };
  };
  const { revision, backup, bumpRevision, rows, memberIds } = await withFile(env, file, flags, restoreFrom, [
    parentOf(dataDir),
  ]);
  const restored = directoriesOf(dataDir, flags.string("wal-dir"));
  await checkRestored(env, { config: restored, rows }, file);
  if (flags.bool("for-go")) await convertToGo(env, restored);
  else if (backup === undefined) await writeRestoredHistory(env.disk, `${dataDir}/member`, { memberIds });
  else await writeRestoredHistory(env.disk, `${dataDir}/member`, { ...backup, history: backup.history.id });
  for (const warning of backup?.warnings ?? []) env.logger.log("warn", warning, { revision });
  const fields = backup === undefined ? {} : backupFields(backup);
  // Go's etcdutl logs these lines too, and etcd's own tests wait for them.
  for (const [member, urls] of founders)
    env.logger.log("info", "added member", { name: member, "added-peer-peer-urls": urls.map(shownUrl) });
  env.logger.log("info", "restored snapshot", { path: file, "data-dir": dataDir, revision, ...fields });
  if (backup !== undefined) io.out(summaryOf(backup));
  io.out(`${revisionText(bump, revision, bumpRevision)}\n`);
}

/** The snapshot's members, if the new cluster takes over one of their peer URLs. A cluster at other addresses may be a drill. */
async function replacedMemberIds(image: ImageFile, peerUrls: readonly string[]): Promise<readonly string[]> {
  const ids: string[] = [];
  let isReplaced = false;
  await eachRow(image, await openImage(image), "members", (key, member) => {
    ids.push(latin1FromBytes(key));
    isReplaced ||= peerUrls.some((url) => latin1FromBytes(member).includes(JSON.stringify(url)));
  });
  return isReplaced ? ids : [];
}

type Bump = Parameters<typeof restoreSnapshot>[1]["bumpRevision"];

function bumpOf(flags: FlagValues): Bump {
  if (!flags.has("bump-revision")) return flags.bool("for-go") ? "now" : "start";
  const bump = flags.number("bump-revision");
  if (bump > 0 !== flags.bool("mark-compacted")) throw badArguments("--mark-compacted required if --revision-bump > 0");
  return bump;
}

function revisionText(bump: Bump, revision: number, added: number): string {
  if (bump === "start")
    return `When its members start, the new cluster raises the revision from ${revision} to one that comes from the clock, and compacts all history.`;
  if (added > 0) return `The new cluster starts at revision ${revision + added}. All history before it is compacted.`;
  return `The new cluster starts at revision ${revision} with all history, and uses later revisions again. Restart all clients that watch.`;
}

type RestoredBackup = NonNullable<Awaited<ReturnType<typeof restoreSnapshot>>["backup"]>;

function backupFields({
  history,
  takenAt,
  approximate,
  candidateRevisions,
}: RestoredBackup): Readonly<Record<string, string>> {
  return {
    "source-cluster-id": history.clusterId?.toString(16) ?? "unknown",
    history: history.id,
    "backup-time": takenAt.toISOString(),
    approximate: [...approximate, ...(candidateRevisions === undefined ? [] : ["time"])].join(),
  };
}

function approximationsOf({ approximate, candidateRevisions }: RestoredBackup): readonly string[] {
  if (candidateRevisions === undefined) return approximate;
  const { first, last } = candidateRevisions;
  const revisions =
    last === undefined ? `revision ${first} or a later one` : `one of the revisions ${first} to ${last}`;
  return [...approximate, `the time, at which the cluster had ${revisions}`];
}

function summaryOf(backup: RestoredBackup): string {
  const { revision, history, takenAt, stateTime, isAuthEnabled, keyWarnings = [] } = backup;
  const approximate = approximationsOf(backup);
  const cluster = history.clusterId === undefined ? "an unknown cluster" : `cluster ${history.clusterId.toString(16)}`;
  const exactness = approximate.length === 0 ? "The state is exact" : `Approximate: ${approximate.join(", ")}`;
  const when =
    stateTime === undefined ? `backed up at ${takenAt.toISOString()}` : `as it was at ${stateTime.toISOString()}`;
  return `Restored revision ${revision} of ${cluster}, history ${history.id}, ${when}
${exactness}. Authentication is ${isAuthEnabled ? "on" : "off"}.
${keyWarnings.map((warning) => `Warning: ${warning}\n`).join("")}`;
}
