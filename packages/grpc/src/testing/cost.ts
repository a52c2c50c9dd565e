/** What work costs, measured so that a busy machine does not change the answer much. */

/**
 * Microseconds of CPU time of what `prepare` returns: the least of several runs, since other work of the process
 * makes it more and never less. `prepare` is not counted.
 */
export function costUs(prepare: () => () => void, runs = 3): number {
  let least = Number.POSITIVE_INFINITY;
  for (let i = 0; i < runs; i++) {
    const run = prepare();
    const before = process.cpuUsage();
    run();
    const { user, system } = process.cpuUsage(before);
    least = Math.min(least, user + system);
  }
  return least;
}
