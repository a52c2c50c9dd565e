import { expect, test } from "vitest";
import { RequestIds } from "./request-ids.js";

test("the first id carries the member's low 16 bits, the time and a counter", () => {
  const ids = new RequestIds(0x12n, 0x3456);
  expect(ids.next()).toBe(0x0012_0000_0034_5601n);
  expect(ids.next()).toBe(0x0012_0000_0034_5602n);
});

test("the counter carries into the time part", () => {
  const ids = new RequestIds(0x12n, 0x3456);
  let last = 0n;
  for (let i = 0; i < 256; i++) last = ids.next();
  expect(last).toBe(0x0012_0000_0034_5700n);
});

test("an id gives its suffix back only to the member that made it", () => {
  const ids = new RequestIds(0xabcd_0012n, 5);
  const id = ids.next();
  expect(ids.full(ids.suffixOf(id) ?? 0)).toBe(id);
  expect(new RequestIds(0x13n, 5).suffixOf(id)).toBeUndefined();
});

test("lease ids are positive", () => {
  const ids = new RequestIds(0xffffn, 1);
  const id = ids.nextLeaseId();
  expect(id > 0n && id < 2n ** 63n).toBe(true);
});

test.each([
  ["a member that restarts at the same time", 0x1_0012n],
  ["another member with the same low bits", 0x2_0012n],
])("%s does not repeat a request id", (_, memberId) => {
  const draws = [1, 2, 3, 4];
  const random = { integer: () => draws.shift() };
  const [first, second] = [new RequestIds(0x1_0012n, 0x3456, random), new RequestIds(memberId, 0x3456, random)];
  const ids = [first, second].flatMap((each) => Array.from({ length: 100 }, () => each.next()));
  expect(new Set(ids).size).toBe(200);
});

test("lease ids count up from the time, whatever the request ids are", () => {
  const ids = new RequestIds(0x12n, 0x3456, { integer: (bound) => bound - 1 });
  expect([ids.nextLeaseId(), ids.next(), ids.nextLeaseId()]).toEqual([
    0x0012_0000_0034_5601n,
    0x0012_8000_0000_0000n,
    0x0012_0000_0034_5602n,
  ]);
});
