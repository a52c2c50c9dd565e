/** etcdctl: its commands, and what they are handed. */

import type { Invocation, Io } from "@etcd-ts/cli";
import { ExitCode, ExitError, flagLines, helpCommand, helpFlag, type Program, runProgram } from "@etcd-ts/cli";
import { isEtcdError } from "@etcd-ts/client";
import { delCommand } from "./commands/del.js";
import { getCommand } from "./commands/get.js";
import { groups } from "./commands/groups.js";
import { putCommand } from "./commands/put.js";
import type { Command, Context } from "./context.js";
import { messageOf, noteOnEarlierAttempt } from "./error-text.js";
import { type Connection, connect, globalFlags } from "./globals.js";
import { explainUnreachable, withCause } from "./unreachable.js";

const optionsCommand: Command = {
  name: "options",
  short: "Show the global command-line flags",
  group: groups.utility,
  run: async ({ io }) => {
    io.out(`The following options can be passed to any command:\n\n${flagLines(globalFlags)}`);
  },
};

const root: Command = {
  name: "etcdctl",
  short: "A simple command line client for etcd3.",
  flags: [{ ...helpFlag("etcdctl"), hidden: true }],
  inheritedFlags: globalFlags.map((spec) => ({ ...spec, hidden: true })),
  groups: Object.values(groups),
};

/** In the order in which etcdctl suggests them. Those that scripts call most are in the bundle's file that has a code cache. */
const commandLoaders: Required<Program<Context>>["commandLoaders"] = {
  get: () => getCommand,
  put: () => putCommand,
  del: () => delCommand,
  txn: async () => (await import("./commands/txn.js")).txnCommand,
  compaction: async () => (await import("./commands/compaction.js")).compactionCommand,
  alarm: async () => (await import("./commands/alarm.js")).alarmCommand,
  defrag: async () => (await import("./commands/maintenance.js")).defragCommand,
  endpoint: async () => (await import("./commands/endpoint.js")).endpointCommand,
  "move-leader": async () => (await import("./commands/maintenance.js")).moveLeaderCommand,
  watch: async () => (await import("./commands/watch.js")).watchCommand,
  version: async () => (await import("./commands/version.js")).versionCommand,
  lease: async () => (await import("./commands/lease.js")).leaseCommand,
  member: async () => (await import("./commands/member.js")).memberCommand,
  snapshot: async () => (await import("./commands/snapshot.js")).snapshotCommand,
  backup: async () => escaping((await import("./commands/backup.js")).backupCommand),
  space: async () => escaping((await import("./commands/space.js")).spaceCommand),
  quota: async () => escaping((await import("./commands/quota.js")).quotaCommand),
  top: async () => escaping((await import("./commands/top.js")).topCommand),
  doctor: async () => escaping((await import("./commands/doctor.js")).doctorCommand),
  recover: async () => escaping((await import("./commands/recover.js")).recoverCommand),
  history: async () => (await import("./commands/history.js")).historyCommand,
  export: async () => (await import("./commands/export.js")).exportCommand,
  import: async () => (await import("./commands/import.js")).importCommand,
  "make-mirror": async () => (await import("./commands/make-mirror.js")).makeMirrorCommand,
  lock: async () => (await import("./commands/lock.js")).lockCommand,
  elect: async () => (await import("./commands/elect.js")).electCommand,
  auth: async () => (await import("./commands/auth.js")).authCommand,
  user: async () => (await import("./commands/user.js")).userCommand,
  role: async () => (await import("./commands/role.js")).roleCommand,
  check: async () => (await import("./commands/check.js")).checkCommand,
  completion: async () => (await import("./commands/completion.js")).completionCommand,
  downgrade: async () => (await import("./commands/maintenance.js")).downgradeCommand,
  options: () => optionsCommand,
  help: () => ({ ...helpCommand, group: groups.utility }),
};

function escaping(command: Command): Command {
  return { ...command, escapesOutput: true };
}

const program: Program<Context> = {
  root,
  commandLoaders,
  hint: 'Use "etcdctl options" for a list of global command-line options (applies to all commands).\n',
  execute,
};

/** Runs one command line; returns the exit code. */
export function run(argv: readonly string[], io: Io): Promise<number> {
  return runProgram(program, argv, io);
}

async function execute(command: (context: Context) => Promise<void>, invocation: Invocation): Promise<void> {
  const { flags, io } = invocation;
  let connection: Promise<Connection> | undefined;
  try {
    await command({
      ...invocation,
      connect: (readPassword = io.readPassword) => {
        // A copy would read `io.terminal`, which opens standard error as a stream.
        connection ??= connect(flags, Object.assign(Object.create(io), { readPassword }));
        return connection;
      },
    });
  } catch (thrown) {
    const open = await connection;
    const error = open?.needsToken === true ? await withCause(thrown, open.anonymous) : thrown;
    if (!isEtcdError(error)) throw error;
    const isUnreachable = explainUnreachable(error, flags.strings("endpoints"), io);
    const note = noteOnEarlierAttempt(error);
    if (note !== undefined) io.error(`${note}\n`);
    // Without a token there is no connection to speak of.
    const hasNoToken = error.reason === "authFailed" || (isUnreachable && open?.needsToken === true);
    throw new ExitError(hasNoToken ? ExitCode.badConnection : ExitCode.error, messageOf(error));
  } finally {
    await connection?.then(
      (open) => open.close(),
      () => {},
    );
  }
}
