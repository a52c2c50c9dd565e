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
    // The command is left running, as by Go's etcdctl: it may have deleted ETCD_LOCK_KEY itself to unlock early.
    lost.addEventListener("abort", () => io.error(`Warning: the lock ${JSON.stringify(name)} is no longer held\n`));
    const failure = await io.execute(command, {
      ETCD_LOCK_KEY: Buffer.from(mutex.key).toString(),
      ETCD_LOCK_REV: String(revision),
    });
    if (session.lost.aborted) throw new ExitError(ExitCode.error, "session expired");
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
