/** Files that are used for every connection and seldom changed: looked at once a second at most. */

import { readFileSync } from "node:fs";

const lookEveryMs = 1000;

export class WatchedFiles {
  readonly #paths: readonly string[];
  readonly #now: () => number;
  #contents: readonly Buffer[] | undefined;
  #lookedMs = 0;

  /** `now` is monotonic, in milliseconds. */
  constructor(paths: readonly string[], now: () => number = () => performance.now()) {
    this.#paths = paths;
    this.#now = now;
  }

  /** The same array while no file has changed. Throws when one cannot be read. */
  read(): readonly Buffer[] {
    const nowMs = this.#now();
    const known = this.#contents;
    if (known !== undefined && nowMs - this.#lookedMs < lookEveryMs) return known;
    const contents = this.#paths.map((path) => readFileSync(path));
    this.#lookedMs = nowMs;
    if (known !== undefined && contents.every((bytes, i) => known[i]?.equals(bytes))) return known;
    this.#contents = contents;
    return contents;
  }
}
