import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { pod } from "../../bench/large/pods.js";

test("the pods that sizes are measured with never change", () => {
  const hash = createHash("sha256");
  for (let i = 0; i < 200; i++) {
    const { key, value } = pod(i * 997, i % 3);
    expect(value.length).toBeGreaterThanOrEqual(10_000);
    expect(value.length).toBeLessThanOrEqual(20_000);
    hash.update(key).update(value);
  }
  expect(hash.digest("hex")).toBe("d3655ee56ab55795def1d15ebb6d6651ee77fffc6c64cec32b08f203792343e9");
});

test("an update keeps the key and changes the value", () => {
  expect(pod(7, 1).key).toEqual(pod(7).key);
  expect(pod(7, 1).value).not.toEqual(pod(7).value);
});
