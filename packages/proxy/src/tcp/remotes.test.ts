import { describe, expect, it } from "vitest";
import { type Remote, Remotes } from "./remotes.js";

const remote = (port: number, priority = 0, weight = 0): Remote => ({ host: "h", port, priority, weight });

function ports(remotes: Remotes, count: number): (number | undefined)[] {
  return Array.from({ length: count }, () => remotes.pick()?.port);
}

describe("the next connection goes to", () => {
  it("members without weight in turn, leaving out those that cannot be reached", () => {
    const [first, second, third] = [remote(1), remote(2), remote(3)];
    const remotes = new Remotes([first, second, third], () => 0.5);
    expect(ports(remotes, 4)).toEqual([1, 2, 3, 1]);
    remotes.setActive(second, false);
    expect(remotes.inactive).toEqual([second]);
    expect(new Set(ports(remotes, 4))).toEqual(new Set([1, 3]));
    for (const each of [first, third]) remotes.setActive(each, false);
    expect(remotes.pick([first, third])).toBe(second);
    expect(remotes.pick([first, second, third])).toBeUndefined();
    remotes.setActive(third, true);
    expect(remotes.pick()).toBe(third);
  });

  it("the best priority as long as one of it is there", () => {
    const best = remote(1, 1);
    const remotes = new Remotes([remote(2, 5), best], () => 0);
    expect(ports(remotes, 3)).toEqual([1, 1, 1]);
    remotes.setActive(best, false);
    expect(remotes.pick()?.port).toBe(2);
  });

  it("members with weight by their share", () => {
    let at = 0;
    const remotes = new Remotes([remote(1, 0, 1), remote(2, 0, 3)], () => (at++ % 100) / 100);
    const picked = ports(remotes, 100);
    expect(picked.filter((port) => port === 1)).toHaveLength(25);
    expect(picked.filter((port) => port === 2)).toHaveLength(75);
  });
});
