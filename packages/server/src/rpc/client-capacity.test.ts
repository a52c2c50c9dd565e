import { expect, test } from "vitest";
import { connectionsMax } from "./client-capacity.js";

const gibibyte = 2 ** 30;

test.each([
  ["files", { fileLimit: 65_536, memoryBytes: 16 * gibibyte }, 65_386],
  ["memory", { fileLimit: 1_048_576, memoryBytes: gibibyte }, 16_384],
  ["memory where files have no limit", { fileLimit: 0, memoryBytes: gibibyte }, 16_384],
  ["the flag", { fileLimit: 1_048_576, memoryBytes: gibibyte, configured: 50_000 }, 50_000],
  ["files despite the flag", { fileLimit: 1024, memoryBytes: gibibyte, configured: 50_000 }, 874],
])("connections are limited by %s", (_name, resources, expected) => {
  expect(connectionsMax(resources)).toBe(expected);
});
