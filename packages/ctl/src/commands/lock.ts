import { badArguments, ExitCode, ExitError, intFlag } from "@etcd-ts/cli";
import { Mutex, type Session } from "@etcd-ts/client";
import { aborted, contend } from "../contend.js";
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

If the lock is lost, the command gets SIGTERM, and SIGKILL five seconds later, and etcdctl fails. On Linux, so do the
processes that it has started. The next holder may begin before they have ended.`,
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
    if (lost.aborted) {
      const cause = session.lost.aborted ? "session expired" : "its key was deleted";
      throw new ExitError(
        ExitCode.error,
        `the lock ${JSON.stringify(name)} was lost, and the command was stopped: ${cause}`,
      );
    }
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
