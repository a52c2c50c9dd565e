import { describe, expect, it } from "vitest";
import { checkFences, checkFollowed, checkGrants, type State } from "./checkers.js";

describe("the checkers", () => {
  const state = (...keys: [key: string, createRevision: number, value?: string][]): State =>
    new Map(keys.map(([key, createRevision, value = ""]) => [key, { value, createRevision }]));
  const timelineOf = (...states: State[]) => new Map(states.entries());
  const grant = (key: string, revision: number, applied: number) => ({ queue: "q", key, revision, applied: [applied] });

  it("find a grant to a key that was not first", () => {
    const timeline = timelineOf(state(), state(["q/a", 1]), state(["q/a", 1], ["q/b", 2]), state(["q/b", 2]));
    expect(checkGrants([timeline], [grant("q/a", 1, 1), grant("q/b", 2, 3)])).toBeUndefined();
    expect(checkGrants([timeline], [grant("q/b", 2, 2)])).toMatch(/never been first/);
  });

  it("find a fence that does not increase", () => {
    const writes = (...values: string[]) => [timelineOf(...values.map((value) => state(["fenced/q", 1, value])))];
    const grants = [grant("q/a", 1, 1), grant("q/b", 2, 3)];
    expect(checkFences(writes("1 q/a", "1 q/a", "2 q/b"), grants)).toBeUndefined();
    expect(checkFences(writes("2 q/b", "1 q/a"), grants)).toMatch(/fence 1 after/);
  });

  it("find a followed state that mixes two timelines, or goes back", () => {
    const timelines = [timelineOf(state(["d/a", 1])), timelineOf(state(["d/b", 1]))];
    const [a, b, mixed] = ['[["a",""]]', '[["b",""]]', '[["a",""],["b",""]]'];
    expect(checkFollowed(timelines, "d/", [a, a, b])).toBeUndefined();
    expect(checkFollowed(timelines, "d/", [a, mixed])).toMatch(/never existed/);
    expect(checkFollowed(timelines, "d/", [b, a])).toMatch(/older/);
  });
});
