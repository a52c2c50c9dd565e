import { expect, test } from "vitest";
import { readOptions } from "../../harness/checks/options.js";

const defaults = { kills: 100, only: "", sample: false };

test("options replace their defaults", () => {
  expect(readOptions(["--kills=3", "--sample"], defaults)).toEqual({ kills: 3, only: "", sample: true });
  expect(readOptions(["--only", "7", "--kills", "0"], defaults)).toEqual({ kills: 0, only: "7", sample: false });
});

test.each([["--kils", "1"], ["--kills"], ["--kills=many"], ["--kills=-1"], ["--kills="], ["kills"]])(
  "%s is refused",
  (...args) => expect(() => readOptions(args, defaults)).toThrow(/kil/),
);
