/**
 * A past bug of etcd, of a system like it, or of ours, brought back: a few characters of the server's sources replaced.
 * The simulator must find every one of them; a simulator that does not is broken.
 */

import type { Overrides } from "../options.js";

export interface Bug {
  readonly name: string;
  /** Where it happened, and what goes wrong. */
  readonly history: string;
  /** The source below `packages/`. */
  readonly file: string;
  /** What is replaced. It must be in the file exactly once; a space stands for any white space, line ends included. */
  readonly find: string;
  readonly replace: string;
  /**
   * For a bug that takes the simulator too many seeds for `npm test`: the file below `packages/` with a test that fails
   * with the bug. Without a recorded run, `npm run regressions -- --recorded` checks that it does.
   */
  readonly unitTest?: string;
  /** What finds it at little cost; undefined while no such run is known. */
  readonly replay: Replay | undefined;
}

export type Replacement = Pick<Bug, "name" | "file" | "find" | "replace">;

/** A recorded run. A seed belongs to one commit; `npm run regressions -- --record` finds the next one that serves. */
export interface Replay {
  readonly seed: number;
  readonly overrides: Overrides;
}

/**
 * The source with the bug in it. Throws unless the text to be replaced is there exactly once, so that a change of the
 * code shows here instead of making a bug vanish.
 */
export function applyBug(source: string, bug: Replacement): string {
  const words = bug.find.split(" ").map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"));
  const parts = source.split(new RegExp(words.join("\\s+")));
  if (bug.find === "" || parts.length !== 2) {
    throw new Error(`bug ${bug.name}: its text occurs ${parts.length - 1} times in ${bug.file}`);
  }
  return parts.join(bug.replace);
}

/** The source of a list of bugs, with another seed for one of them. Undefined if that bug has no seed there. */
export function withSeed(source: string, name: string, seed: number): string | undefined {
  const place = new RegExp(`(name: "${name}",(?:(?!\\breplay:).)*replay: (?:run\\(|\\{\\s+seed: ))\\d+`, "s");
  return place.test(source) ? source.replace(place, (_, before) => before + seed) : undefined;
}
