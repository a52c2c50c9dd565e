/** etcdctl: its commands, and what they are handed. */

import type { Invocation, Io } from "@etcd-ts/cli";
import { ExitCode, ExitError, flagLines, helpCommand, helpFlag, type Program, runProgram } from "@etcd-ts/cli";
import { isEtcdError } from "@etcd-ts/client";
import { alarmCommand } from "./commands/alarm.js";
import { authCommand } from "./commands/auth.js";
import { backupCommand } from "./commands/backup.js";
import { checkCommand } from "./commands/check.js";
import { compactionCommand } from "./commands/compaction.js";
import { completionCommand } from "./commands/completion.js";
import { delCommand } from "./commands/del.js";
import { doctorCommand } from "./commands/doctor.js";
import { electCommand } from "./commands/elect.js";
import { endpointCommand } from "./commands/endpoint.js";
import { exportCommand } from "./commands/export.js";
import { getCommand } from "./commands/get.js";
import { groups } from "./commands/groups.js";
import { historyCommand } from "./commands/history.js";
import { importCommand } from "./commands/import.js";
import { leaseCommand } from "./commands/lease.js";
import { lockCommand } from "./commands/lock.js";
import { defragCommand, downgradeCommand, moveLeaderCommand } from "./commands/maintenance.js";
import { makeMirrorCommand } from "./commands/make-mirror.js";
import { memberCommand } from "./commands/member.js";
import { putCommand } from "./commands/put.js";
import { quotaCommand } from "./commands/quota.js";
import { recoverCommand } from "./commands/recover.js";
import { roleCommand } from "./commands/role.js";
import { snapshotCommand } from "./commands/snapshot.js";
import { spaceCommand } from "./commands/space.js";
import { topCommand } from "./commands/top.js";
import { txnCommand } from "./commands/txn.js";
import { userCommand } from "./commands/user.js";
import { versionCommand } from "./commands/version.js";
import { watchCommand } from "./commands/watch.js";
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

/** The commands are in the order in which etcdctl suggests them. */
const root: Command = {
  name: "etcdctl",
  short: "A simple command line client for etcd3.",
  flags: [{ ...helpFlag("etcdctl"), hidden: true }],
  inheritedFlags: globalFlags.map((spec) => ({ ...spec, hidden: true })),
  groups: Object.values(groups),
  commands: [
    getCommand,
    putCommand,
    delCommand,
    txnCommand,
    compactionCommand,
    alarmCommand,
    defragCommand,
    endpointCommand,
    moveLeaderCommand,
    watchCommand,
    versionCommand,
    leaseCommand,
    memberCommand,
    snapshotCommand,
    ...[backupCommand, spaceCommand, quotaCommand, topCommand, doctorCommand, recoverCommand].map(
      (own): Command => ({ ...own, escapesOutput: true }),
    ),
    historyCommand,
    exportCommand,
    importCommand,
    makeMirrorCommand,
    lockCommand,
    electCommand,
    authCommand,
    userCommand,
    roleCommand,
    checkCommand,
    completionCommand,
    downgradeCommand,
    optionsCommand,
    { ...helpCommand, group: groups.utility },
  ],
};

const program: Program<Context> = {
  root,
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
        connection ??= connect(flags, { ...io, readPassword });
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
