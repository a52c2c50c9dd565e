// How soon a member that has something to do gets a processor: see docs/design/0019-priority.md.
const { subscribe } = require("node:diagnostics_channel");
const { readFileSync } = require("node:fs");
const { getPriority, setPriority } = require("node:os");

/** What Linux is to give each thread in one turn, in nanoseconds. */
const turnNs = "500000";

/** Linux's call `sched_setattr`, and a program in Perl that makes it for all threads of a process. */
const callNumbers = { x64: "314", arm64: "274" };
const callByNumber = `
  my ($call, $id, $turnNs) = @ARGV;
  for my $thread (map { m{([0-9]+)$} } glob "/proc/$id/task/*") {
    my $attributes = pack "LLQlLQQQ", 48, 0, 0, getpriority(0, $thread), 0, $turnNs, 0, 0;
    syscall($call + 0, $thread + 0, $attributes, 0) == 0 or exit 1;
  }
`;

/**
 * Others wait for a member, and it works for milliseconds at a time, so it goes before them where that is permitted. Who
 * started it with a priority of its own has decided already.
 */
function goBeforeOthers() {
  try {
    if (getPriority() === 0) setPriority(-10);
  } catch {
    // Only root may, or who was given the right.
  }
  if (process.platform !== "linux" || getPriority() > 0) return;
  // Not sooner: it takes 5 ms, by which it would delay a member that has nobody to wait for.
  let hasAsked = false;
  const ask = () => {
    if (!hasAsked && hasOrdinaryScheduling()) askForShortTurns();
    hasAsked = true;
  };
  subscribe("etcd-ts.joining", ask);
  subscribe("etcd-ts.ready", ask);
}

/** Neither a realtime process nor one for idle times, which would be made an ordinary one. */
function hasOrdinaryScheduling() {
  try {
    // What follows the name, which is in brackets, begins with the third field; the policy is the 41st.
    const fields = readFileSync("/proc/self/stat", "latin1").split(") ").at(-1).split(" ");
    return fields[38] === "0";
  } catch {
    return false;
  }
}

/**
 * Since version 6.12 Linux lets a thread that wakes up interrupt another one if it has asked for shorter turns; else it
 * waits until the other's turn is over. Everybody may ask, but not through Node: `chrt` does it since util-linux 2.41,
 * and where that is older there is mostly a Perl. Without either the member waits, as any program does.
 */
function askForShortTurns() {
  const { spawn } = require("node:child_process");
  const id = String(process.pid);
  const ways = [["chrt", "--all-tasks", "--other", "--sched-runtime", turnNs, "--pid", "0", id]];
  const callNumber = callNumbers[process.arch];
  if (callNumber !== undefined) ways.push(["perl", "-e", callByNumber, callNumber, id, turnNs]);
  const tryNext = () => {
    const [program, ...parameters] = ways.shift() ?? [];
    if (program === undefined) return;
    try {
      const child = spawn(program, parameters, { stdio: "ignore" });
      child.once("error", tryNext);
      child.once("exit", (code) => code !== 0 && tryNext());
      child.unref();
    } catch {
      // Where a process may not start others.
    }
  };
  tryNext();
}

module.exports = { goBeforeOthers, askForShortTurns };
