// How V8 is set for a member: see docs/design/0021-engine.md. Flags are set only in the versions of Node where they were
// tried, as V8 complains aloud of one that it does not know.
const { subscribe } = require("node:diagnostics_channel");
const { setFlagsFromString } = require("node:v8");
const { runInNewContext } = require("node:vm");

const nodeMajor = Number.parseInt(process.versions.node, 10);

/** Of one core: an idle member takes less. */
const idleShareMax = 0.03;
/** From one look at the processor time to the next: while some work has been done lately, and while none has. */
const lookMs = 100;
const idleLookMs = 1000;
/**
 * A rush of writes is so many entries beyond a calm rate. All members see it together, while by processor time a follower
 * would begin to compile when its leader has just finished, and writers would be slowed twice.
 */
const rushEntries = 400;
const calmEntriesPerMs = 0.1;

/**
 * What pays only for a member that has work. The optimising compiler takes 6 MB and more once it has run; and on a busy
 * machine a small heap is collected sooner than the threads that would help get a core.
 */
const busyFlags = ["parallel-scavenge", "parallel-compaction", "parallel-pointer-update"];
// Not where V8 has its quick compiler: what that one made meanwhile would never be optimised further.
if (!process.config.variables.v8_enable_maglev) busyFlags.push("turbofan");

/** What every member loads of Node, the last two by binding a port. With other flags Node would compile them anew. */
const builtins = ["crypto", "http", "perf_hooks", "worker_threads", "cluster", "dns"];

/** Sets V8 for a member, and calls `load`, which runs the program's modules. */
function tuneEngine(load) {
  handBufferOver();
  if (process.versions.bun !== undefined) return load();
  for (const name of builtins) require(`node:${name}`);
  if ([20, 22].includes(nodeMajor)) inlineLess();
  optimiseSooner();
  if (![20, 22, 24].includes(nodeMajor)) return load();
  for (const flag of busyFlags) setFlagsFromString(`--no-${flag}`);
  growYoungHeapAtOnce();
  subscribe("etcd-ts.joining", collectGarbage);
  // All modules are one function, long enough to count as hot by running once.
  setFlagsFromString("--no-sparkplug");
  load();
  setFlagsFromString("--sparkplug");
  onceBusy(() => {
    for (const flag of busyFlags) setFlagsFromString(`--${flag}`);
  });
}

/** What a start makes stays, so collecting the young heap only copies it. */
function growYoungHeapAtOnce() {
  setFlagsFromString("--semi-space-growth-factor=4");
  subscribe("etcd-ts.ready", () => setFlagsFromString("--semi-space-growth-factor=2"));
}

/**
 * A first full collection is due soon after any start, as V8 counts a buffer of 16 MB that LMDB sets aside. In one piece
 * it takes less than half the processor time that it would take in steps between requests.
 */
function collectGarbage() {
  setFlagsFromString("--expose-gc");
  runInNewContext("gc()");
  setFlagsFromString("--no-expose-gc");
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
 * version 24. Even sooner than here, the compilers would take more from the first writes than later ones gain.
 */
function optimiseSooner() {
  if (nodeMajor === 20) subscribe("etcd-ts.ready", () => setFlagsFromString("--interrupt-budget=20000"));
  if (![24, 26].includes(nodeMajor)) return;
  setFlagsFromString("--invocation-count-for-maglev=100");
  setFlagsFromString("--minimum-invocations-after-ic-update=100");
}

/** Calls `busy` once, when the process has used more processor time than starting and idling take, or writes rush in. */
function onceBusy(busy, usedMs = processorMs) {
  let beforeMs = usedMs();
  // About what optimising will cost: a burst of work that costs less is over sooner without. What the start has taken so
  // far tells how quick this machine is.
  const allowanceMs = 5 * beforeMs;
  let excessMs = 0;
  let excessEntries = 0;
  let member = { appliedIndex: 0 };
  let indexBefore = 0;
  subscribe("etcd-ts.ready", (ready) => {
    member = ready;
    indexBefore = member.appliedIndex;
  });
  const look = (passedMs) => {
    excessEntries = Math.max(0, excessEntries + member.appliedIndex - indexBefore - calmEntriesPerMs * passedMs);
    indexBefore = member.appliedIndex;
    const nowMs = usedMs();
    excessMs = Math.max(0, excessMs + nowMs - beforeMs - idleShareMax * passedMs);
    beforeMs = nowMs;
    if (excessEntries >= rushEntries || excessMs >= allowanceMs) busy();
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
