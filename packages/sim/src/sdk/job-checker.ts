/** What must hold of the SDK's queue of jobs, at every revision of the model. */

import type { State, Timeline } from "./checkers.js";

export const jobQueue = "jobs";
export const jobKeys = "jobs/.queue";

/** A handler has returned normally. */
export interface Success {
  readonly id: string;
  /** The value of the claim under which it ran. */
  readonly token: string;
}

function namesIn(state: State, directory: string): string[] {
  const prefix = `${jobKeys}/${directory}/`;
  return [...state.keys()].filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length));
}

/** A delayed ticket's name has a time before the id. */
function idOf(ticket: string): string {
  return ticket.slice(ticket.indexOf("-") + 1);
}

/** `enqueued` has the ids that the producer was given. */
export function checkJobs(
  timelines: readonly Timeline[],
  enqueued: readonly string[],
  successes: readonly Success[],
): string | undefined {
  const stored = new Set<string>();
  for (const timeline of timelines) {
    let before: State = new Map();
    for (const [revision, state] of timeline) {
      for (const id of namesIn(state, "data")) stored.add(id);
      const wrong = checkState(state) ?? checkEnds(before, state, successes) ?? checkOrder(before, state);
      if (wrong !== undefined) return `at revision ${revision}, ${wrong}`;
      before = state;
    }
  }
  const lost = enqueued.find((id) => !stored.has(id));
  return lost && `job ${lost} was enqueued, but never stored`;
}

/** Each job has one ticket or is a dead letter, and each claim has its ticket. */
function checkState(state: State): string | undefined {
  const tickets = [...namesIn(state, "ready"), ...namesIn(state, "delayed")];
  const places = [...tickets.map(idOf), ...namesIn(state, "dead")].sort().join();
  const jobs = namesIn(state, "data").sort().join();
  if (places !== jobs) return `the jobs are [${jobs}], but the tickets and dead letters are [${places}]`;
  const stray = namesIn(state, "running").find((name) => !tickets.includes(name));
  return stray && `the claim ${stray} has no ticket`;
}

/** A job is removed only after a success under the claim that it has then. */
function checkEnds(before: State, state: State, successes: readonly Success[]): string | undefined {
  const wrong = namesIn(before, "data").find((id) => {
    if (state.has(`${jobKeys}/data/${id}`)) return false;
    const name = namesIn(before, "running").find((each) => idOf(each) === id);
    const token = before.get(`${jobKeys}/running/${name}`)?.value;
    return !successes.some((success) => success.id === id && success.token === token);
  });
  return wrong && `job ${wrong} was removed, but not by a worker that had it and had done it`;
}

/** A job is first claimed only when all that were enqueued before it have been. The ticket's version counts its claims. */
function checkOrder(before: State, state: State): string | undefined {
  const ticketOf = (of: State, id: string) => of.get(`${jobKeys}/ready/${id}`);
  const waiting = namesIn(before, "ready").filter((id) => ticketOf(before, id)?.version === 1);
  const started = waiting.find((id) => ticketOf(state, id)?.version === 2);
  if (started === undefined) return undefined;
  const createdAt = (id: string): number => ticketOf(before, id)?.createRevision ?? 0;
  const passed = waiting.find((id) => id < started && createdAt(id) < createdAt(started));
  return passed && `job ${started} has started before job ${passed}`;
}
