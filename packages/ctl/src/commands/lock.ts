import { badArguments, ExitCode, ExitError, intFlag } from "@etcd-ts/cli";
import { Mutex, type Session } from "@etcd-ts/client";
import { aborted, contend, hasRunOut } from "../contend.js";
import type { Command, Connected, Context } from "../context.js";
import { printGet } from "./get.js";
import { groups } from "./groups.js";

/** Seconds of a session that asks for none. */
const defaultTtl = 60;

export const lockCommand: Command = {
  name: "lock",
  usage: "<lockname> [exec-command arg1 arg2 ...]",
  short: "Acquires a named lock",
  long: `Acquires a named lock, and holds it while the command runs or until etcdctl is interrupted.

If the lock is lost or cannot be renewed within --ttl seconds, the command gets SIGTERM, and SIGKILL five seconds later,
and etcdctl fails. The next holder may begin before the command has ended. Choose a larger --ttl for a command that must
outlast an outage of the cluster.

SIGHUP, SIGQUIT, or a repeated SIGINT or SIGTERM to etcdctl stops the command in the same way, and the lock then expires.
On Linux, the processes that the command has started are stopped too, except those of another user, and those whose
parent has ended and whose environment lacks ETCD_LOCK_KEY or ETCD_LOCK_REV.`,
  group: groups.concurrency,
  flags: [{ ...intFlag("ttl", "timeout for session", "10"), type: "int" }],
  run: async (context) => {
    const { args, flags, io } = context;
    const [name, ...command] = args;
    if (name === undefined) {
      throw badArguments("lock takes a lock name argument and an optional command to execute");
    }
    const connected = await context.connect();
    const interruption = io.interruption();
    await contend(connected.client, {
      ttl: flags.number("ttl") || defaultTtl,
      interruption,
      acquire: async (session) => {
        const mutex = new Mutex(session, name);
        return { name, mutex, revision: (await mutex.lock({ signal: interruption })).revision };
      },
      hold: (lock, session) => hold({ ...connected, io }, session, lock, command, interruption),
    });
  },
};

function stoppedText(name: string, session: Session): string {
  const lock = `the lock ${JSON.stringify(name)}`;
  if (hasRunOut(session)) {
    return `${lock} could not be renewed, and the command was stopped: ${(session.lost.reason as Error).message}`;
  }
  const cause = session.lost.aborted ? "session expired" : "its key was deleted";
  return `${lock} was lost, and the command was stopped: ${cause}`;
}

async function hold(
  { client, io, printer }: Connected & Pick<Context, "io">,
  session: Session,
  { name, mutex, revision }: { readonly name: string; readonly mutex: Mutex; readonly revision: number },
  command: readonly string[],
  interruption: AbortSignal,
): Promise<void> {
  const lost = mutex.signal;
  if (command.length > 0) {
    const environment = { ETCD_LOCK_KEY: Buffer.from(mutex.key).toString(), ETCD_LOCK_REV: String(revision) };
    const failure = lost.aborted ? undefined : await io.execute(command, environment, lost);
    if (lost.aborted) throw new ExitError(ExitCode.error, stoppedText(name, session));
    await mutex.unlock();
    if (failure !== undefined) throw new ExitError(failure.exitCode, failure.text);
    return;
  }
  const own = await client.kv.get(mutex.key);
  if (own.kvs.length === 0) throw new ExitError(ExitCode.error, "lock lost on init");
  printGet(own, printer);
  await aborted(AbortSignal.any([interruption, lost]));
  if (lost.aborted) throw new ExitError(ExitCode.error, "session expired");
  await mutex.unlock();
}
