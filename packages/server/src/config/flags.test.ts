import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { flagNames, flagTable } from "./flags.js";

// The compiler follows a flag from its field in `MemberConfig` on, but cannot see a flag that has no field.
test("every flag that claims an effect is read", () => {
  const files = readdirSync(import.meta.dirname).filter((file) => /(?<!\.test|^flags)\.ts$/.test(file));
  const source = files.map((file) => readFileSync(`${import.meta.dirname}/${file}`, "utf8")).join();
  const unread = flagNames.filter((name) => flagTable[name].support === "full" && !source.includes(`"${name}"`));
  // Node always sets SO_REUSEADDR.
  expect(unread).toEqual(["socket-reuse-address"]);
});
