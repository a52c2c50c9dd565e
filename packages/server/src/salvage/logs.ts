/** What the write-ahead logs of all directories say together. */

import type { Entry } from "@etcd-ts/raft";
import type { Report } from "./findings.js";
import { LogTail, type Position } from "./log-tail.js";

export interface NamedLog {
  /** The data directory, for messages. */
  readonly name: string;
  /** Damage divides a log into runs. There is at least one. */
  readonly runs: readonly LogTail[];
}

export class Logs {
  /** As in an election, the log with the latest entry decides about the entries that are not known to be committed. */
  readonly latest: LogTail;
  readonly #logs: readonly NamedLog[];
  readonly #runs: readonly LogTail[];

  /** `applied` has the positions of the databases. */
  constructor(logs: readonly NamedLog[], applied: readonly Position[]) {
    this.#logs = logs;
    this.#runs = logs.flatMap(({ runs }) => runs);
    // The log of a deposed leader may be the latest one that can still be read.
    const commits = [...applied, ...this.#runs.map(({ committed }) => committed)];
    const current = this.#runs.filter((run) => commits.every((commit) => run.mayInclude(commit)));
    const [latest = new LogTail()] = current.sort(
      (left, right) => right.last.term - left.last.term || right.last.index - left.last.index,
    );
    this.latest = latest;
  }

  /** Returns the committed entries that follow a position in any of the logs, and then the rest of the latest log. */
  after(applied: Position): readonly Entry[] {
    let entries: readonly Entry[] = [];
    for (const run of this.#runs.toSorted((left, right) => left.committed.index - right.committed.index)) {
      const { index: commit } = run.committed;
      entries = entries.concat(run.after(entries.at(-1) ?? applied)?.filter(({ index }) => index <= commit) ?? []);
    }
    return entries.concat(this.latest.after(entries.at(-1) ?? applied) ?? []);
  }

  /** Returns undefined unless `from` is before `to`, and the logs have all entries between them. */
  between(from: Position, to: Position): readonly Entry[] | undefined {
    const entries = this.after(from).filter(({ index }) => index <= to.index);
    return entries.at(-1)?.index === to.index && entries.at(-1)?.term === to.term ? entries : undefined;
  }

  /** Returns each entry after an index that any log has. */
  beyond(index: number): readonly Entry[] {
    const entries = this.#runs.flatMap((run) => run.entries.filter((entry) => entry.index > index));
    const distinct = new Map(entries.map((entry) => [`${entry.index} ${entry.term}`, entry]));
    return [...distinct.values()].sort((left, right) => left.index - right.index);
  }

  /** Reports each log that cannot be read, and whether writes may follow the entry `end`. */
  reportFaults(end: number, report: Report): void {
    const tails = this.#logs.flatMap(({ runs }) => runs.slice(-1));
    const whole = tails.filter(({ fault }) => fault === undefined);
    // An acknowledged write is in the logs of a majority, and a member that was stopped early has a whole log too.
    const isEndKnown = 2 * whole.length > tails.length && whole.some(({ last }) => last.index >= end);
    const [firstFault] = tails.flatMap(({ fault }) => fault ?? []);
    const loss = isEndKnown ? undefined : (firstFault ?? "the log ends before the database's applied index");
    if (loss !== undefined) {
      report("lost", `possibly the latest writes, so any key may have an older value or have been deleted: ${loss}`);
    }
    for (const { name, runs } of this.#logs) {
      for (const { fault, isTorn, last } of runs) {
        if (fault !== undefined && fault !== loss)
          report("warning", `the log of ${name} cannot be read in full: ${fault}`);
        if (!isTorn) continue;
        const write = `the write after index ${last.index} of the log of ${name} is incomplete`;
        report("warning", `${write}; unless a crash cut it short or another log has it, it is lost`);
      }
    }
  }
}
