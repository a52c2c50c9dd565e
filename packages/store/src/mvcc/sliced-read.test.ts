import { expect, test } from "vitest";
import { SlicedRead } from "./sliced-read.js";

test("a suspended read releases its history once, and starts over at its next step", () => {
  const log: string[] = [];
  let opened = 0;
  const read = new SlicedRead(() => {
    const number = ++opened;
    return {
      *makeTask() {
        yield;
        return number;
      },
      isStale: () => false,
      release: () => void log.push(`released ${number}`),
    };
  });
  read.step(1);
  read.suspend();
  read.suspend();
  expect([opened, log]).toEqual([1, ["released 1"]]);
  expect([read.step(1), read.step(1)]).toEqual([undefined, 2]);
  read.cancel();
  expect(log).toEqual(["released 1", "released 2"]);
});
