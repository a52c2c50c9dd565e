import { describe, expect, test } from "vitest";
import { SimpleTokens } from "./simple-tokens.js";

const ttlSeconds = 10;

function table(): { tokens: SimpleTokens; pass: (seconds: number) => void } {
  let now = 0;
  const deferred: (() => void)[] = [];
  const clock = {
    now: () => now,
    wallTime: () => 0,
    setTimer: () => ({ cancel: () => {} }),
    defer: (callback: () => void) => void deferred.push(callback),
  };
  const random = { integer: (bound: number) => Math.floor(bound / 2), bytes: () => new Uint8Array(0) };
  return {
    tokens: new SimpleTokens({ clock, random }, ttlSeconds),
    pass: (seconds) => {
      now += seconds * 1000;
      for (const callback of deferred.splice(0)) callback();
    },
  };
}

describe("simple tokens", () => {
  test("stand for their user at the present auth revision", () => {
    const { tokens } = table();
    expect(tokens.newPrefix()).toMatch(/^[a-zA-Z]{16}$/);
    tokens.assign("a.1", "u");
    expect(tokens.find("a.1", 3)).toEqual({ username: "u", authRevision: 3 });
    expect(tokens.find("a.1", 4)).toEqual({ username: "u", authRevision: 4 });
    expect(tokens.find("a.2", 4)).toBeUndefined();
  });

  test("end when they are not used for their time to live", () => {
    const { tokens, pass } = table();
    tokens.assign("a.1", "u");
    pass(9);
    expect(tokens.find("a.1", 1)).toBeDefined();
    pass(9);
    expect(tokens.find("a.1", 1)).toBeDefined();
    pass(11);
    expect(tokens.find("a.1", 1)).toBeUndefined();
  });

  test("end with their user's password, or all at once", () => {
    const { tokens } = table();
    for (const [token, user] of [
      ["a.1", "u"],
      ["b.2", "v"],
      ["c.3", "u"],
    ] as const)
      tokens.assign(token, user);
    tokens.forgetUser("u");
    expect(["a.1", "b.2", "c.3"].map((token) => tokens.find(token, 1)?.username)).toEqual([undefined, "v", undefined]);
    tokens.forgetAll();
    expect(tokens.find("b.2", 1)).toBeUndefined();
  });

  test("of another member are waited for until their entry is applied", () => {
    const { tokens } = table();
    let apply = (): void => {};
    let known: string | undefined;
    const learnt = (): void => {
      known = tokens.find("a.6", 1)?.username;
    };
    tokens.learn(
      "a.6",
      (index, done) => {
        expect(index).toBe(7);
        apply = () => done(true);
      },
      learnt,
    );
    tokens.assign("a.6", "u");
    apply();
    expect(known).toBe("u");
  });

  test("that are none are not waited for", () => {
    const { tokens } = table();
    const never = (): void => expect.unreachable();
    let count = 0;
    for (const token of ["", "a", "a.", "a.b", "a.1.2", "a.-1", `a.${"9".repeat(20)}`]) {
      tokens.learn(token, never, () => count++);
    }
    expect(count).toBe(7);
    // Nor are more than a bounded number that could be tokens.
    for (let at = 0; at < 1000; at++) tokens.learn("a.9", () => {}, never);
    tokens.learn("a.9", never, () => count++);
    expect(count).toBe(8);
  });
});

test("many logins remove the expired tokens, and no others", () => {
  const { tokens, pass } = table();
  tokens.assign("old.1", "u");
  pass(6);
  tokens.assign("recent.2", "u");
  pass(6);
  for (let i = 0; i < 1000; i++) tokens.assign(`new.${i}`, "v");
  // A token that was still in the table would be valid again.
  pass(-6);
  expect(["old.1", "recent.2"].map((token) => tokens.find(token, 1)?.username)).toEqual([undefined, "u"]);
});
