/** Gives the logs two seconds when the process ends, and keeps an output that hangs from holding up the end. */

export const flushMsMax = 2000;
/** A thread that has not closed its output after this time is blocked in the kernel. */
const closeMsMax = 2000;

/** A machine that is short of CPU time can take seconds to start a thread. */
export const startMsMax = 10_000;
/** A longer gap between two polls is a pause of the whole process, in which the log's thread could not work either. */
const pollMsMax = 50;

export interface UnflushedWriter {
  /** Writes what it can without blocking, and returns whether nothing waits any more. */
  flush(): boolean;
}

export interface LogThread {
  close(): void;
  isStarting(): boolean;
  /** Whether it may be in a system call. */
  isWorking(): boolean;
}

let isListening = false;
let mayKill = false;

/** Only our own programs call this. One that embeds a member keeps its exit code, and waits as for a write of its own. */
export function killIfLogBlocksExit(): void {
  mayKill = true;
}

/** A set that the end of the process has to attend to. */
function attendedSet<Item>(items: Set<Item>): Pick<Set<Item>, "add" | "delete"> {
  return {
    add(item: Item): Set<Item> {
      if (!isListening) process.on("exit", onExit);
      isListening = true;
      return items.add(item);
    },
    delete: (item: Item) => items.delete(item),
  };
}

const writers = new Set<UnflushedWriter>();
const threads = new Set<LogThread>();
export const unflushedWriters: Pick<Set<UnflushedWriter>, "add" | "delete"> = attendedSet(writers);
export const logThreads: Pick<Set<LogThread>, "add" | "delete"> = attendedSet(threads);

/** As in etcd, the signal's default action ends the process. PID 1 has none, and exits with 0. */
export function endBySignal(signal: "SIGTERM" | "SIGINT"): void {
  if (process.pid === 1) process.exit(0);
  flushLogs();
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
}

/** Blocks until all lines of this process are written or lost, for two seconds at most once their threads run. */
export function flushLogs(): void {
  if (writers.size > 0) waitUntil(() => ![...threads].some((thread) => thread.isStarting()), startMsMax);
  waitUntil(() => {
    let isFlushed = true;
    // Every writer gets its turn, so that one that is stalled keeps no line from the others.
    for (const writer of writers) if (!writer.flush()) isFlushed = false;
    return isFlushed;
  }, flushMsMax);
}

/** Blocks this thread. The time comes from `uptime`, which the fake timers of an embedding program's tests leave alone. */
export function waitUntil(condition: () => boolean, waitMsMax: number): boolean {
  let polledAt = process.uptime();
  for (let waitedMs = 0; !condition();) {
    if (waitedMs >= waitMsMax) return false;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1);
    const now = process.uptime();
    waitedMs += Math.min(1000 * (now - polledAt), pollMsMax);
    polledAt = now;
  }
  return true;
}

function onExit(code: number): void {
  flushLogs();
  for (const thread of threads) thread.close();
  if (waitUntil(() => ![...threads].some((thread) => thread.isWorking()), closeMsMax) || !mayKill) return;
  // Node would wait for the blocked thread for ever. Only a signal ends the process without it.
  const listeners = process.listeners("exit");
  for (const listener of listeners.slice(listeners.indexOf(onExit) + 1)) listener(code);
  process.kill(process.pid, "SIGKILL");
  // The kernel ignores that signal for PID 1.
  process.abort();
}
