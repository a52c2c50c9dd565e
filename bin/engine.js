// How V8 is set for a member: see docs/design/0021-engine.md. Flags are set only in the versions of Node where they were
// tried, as V8 complains aloud of one that it does not know.
const { subscribe } = require("node:diagnostics_channel");
const { setFlagsFromString } = require("node:v8");

const nodeMajor = Number.parseInt(process.versions.node, 10);

/** Of one core: an idle member takes less. */
const idleShareMax = 0.03;
/** From one look at the processor time to the next: while some work has been done lately, and while none has. */
const lookMs = 200;
const idleLookMs = 1000;

/**
 * What pays only for a member that has work. The optimising compiler takes 6 MB and more once it has run; and on a busy
 * machine a small heap is collected sooner than the threads that would help get a core.
 */
const busyFlags = ["turbofan", "parallel-scavenge", "parallel-compaction", "parallel-pointer-update"];

/** Call it once the program's modules are loaded. */
function tuneEngine() {
  handBufferOver();
  if (process.versions.bun !== undefined) return;
  // Node loads these when a port is bound. With other flags it would not take the code that it has kept of them.
  require("node:cluster");
  require("node:dns");
  if ([20, 22].includes(nodeMajor)) inlineLess();
  optimiseSooner();
  if (![20, 22, 24].includes(nodeMajor)) return;
  for (const flag of busyFlags) setFlagsFromString(`--no-${flag}`);
  onceBusy(() => {
    for (const flag of busyFlags) setFlagsFromString(`--${flag}`);
  });
}

/**
 * V8 throws away all optimised code that reads bytes once a process has handed a first buffer over, as the database does
 * to its thread after some hundred writes. Handing one over before anything is optimised saves compiling twice.
 */
function handBufferOver() {
  const buffer = new ArrayBuffer(1);
  structuredClone(buffer, { transfer: [buffer] });
}

/**
 * Until a member is ready V8 optimises what reads the log and the database, which never runs again. Functions that are not
 * copied into each other take half the time to optimise, but those that serve would be slower for good: V8's own value
 * follows, the same in Node 20 and 22. Node 24 gains nothing by it.
 */
function inlineLess() {
  const copiedBytecode = "--max-inlined-bytecode-size-cumulative";
  setFlagsFromString(`${copiedBytecode}=0`);
  subscribe("etcd-ts.ready", () => setFlagsFromString(`${copiedBytecode}=920`));
}

/**
 * V8 waits until a function has run some hundred times, or some thousand without the quick compiler that Node has since
 * version 24. Even sooner than here, the compilers would take the cores from a fresh cluster's first writes.
 */
function optimiseSooner() {
  if (nodeMajor === 20) subscribe("etcd-ts.ready", () => setFlagsFromString("--interrupt-budget=40000"));
  if (![24, 26].includes(nodeMajor)) return;
  setFlagsFromString("--invocation-count-for-maglev=100");
  setFlagsFromString("--minimum-invocations-after-ic-update=100");
}

/** Calls `busy` once, when the process has used more processor time than starting and idling take. */
function onceBusy(busy, usedMs = processorMs) {
  let beforeMs = usedMs();
  // What the start has taken so far tells how quick this machine is.
  const allowanceMs = 2 * beforeMs;
  let excessMs = 0;
  const look = (passedMs) => {
    const nowMs = usedMs();
    excessMs = Math.max(0, excessMs + nowMs - beforeMs - idleShareMax * passedMs);
    beforeMs = nowMs;
    if (excessMs >= allowanceMs) busy();
    else lookAfter(excessMs > 0 ? lookMs : idleLookMs);
  };
  const lookAfter = (ms) => setTimeout(look, ms, ms).unref();
  lookAfter(lookMs);
}

function processorMs() {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

module.exports = { tuneEngine, onceBusy };
