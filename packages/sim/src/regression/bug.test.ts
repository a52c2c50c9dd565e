import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { applyBug, withSeed } from "./bug.js";
import { bugs } from "./bugs.js";

describe("each bug", () => {
  test.each(bugs.map((bug) => [bug.name, bug] as const))("%s: the text to be replaced is there once", (_name, bug) => {
    const source = readFileSync(new URL(`../../../${bug.file}`, import.meta.url), "utf8");
    expect(applyBug(source, bug)).not.toBe(source);
  });

  test("has a name of its own", () => {
    expect(new Set(bugs.map(({ name }) => name)).size).toBe(bugs.length);
  });
});

describe("applyBug", () => {
  const bug = { name: "none", file: "none", find: "a b", replace: "$&" };

  test("finds the text whatever the formatter did with its white space", () => {
    expect(applyBug("x a\n    b y", bug)).toBe("x $& y");
  });

  test("a text that is not there, or twice, is an error", () => {
    expect(() => applyBug("xyz", bug)).toThrow("occurs 0 times");
    expect(() => applyBug("a bxa b", bug)).toThrow("occurs 2 times");
  });
});

test("a new seed takes the place of a bug's own seed, and changes nothing else", () => {
  const directory = new URL("bugs/", import.meta.url);
  const source = readdirSync(directory)
    .map((name) => readFileSync(new URL(name, directory), "utf8"))
    .join("");
  for (const { name, replay } of bugs) {
    const changed = withSeed(source, name, 987654321);
    expect(changed?.replace("987654321", String(replay?.seed)) === source, name).toBe(replay !== undefined);
  }
});
