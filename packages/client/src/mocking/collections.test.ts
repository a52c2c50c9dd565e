import { expect, it, vi } from "vitest";
import { json, toText } from "../index.js";

it("json warns once of a Map and once of a Set, at any depth", () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const stored = (value) => toText(json().encode(value));
  expect(stored([{}, "{}", Object.assign(new Set([1]), { toJSON: () => [1] })])).toBe('[{},"{}",[1]]');
  expect(warn).not.toHaveBeenCalled();
  for (let i = 0; i < 2; i++) {
    expect([stored(new Map([[1, 2]])), stored({ tags: [new Set([1])] })]).toEqual(["{}", '{"tags":[{}]}']);
  }
  expect(warn.mock.calls).toEqual([
    ["json stores a Map as {}; write Object.fromEntries(map)", "EtcdIgnoredOptionWarning"],
    ["json stores a Set as {}; write [...set]", "EtcdIgnoredOptionWarning"],
  ]);
});
