import { createMessage, type Message, MessageType } from "@etcd-ts/raft";
import { expect, test } from "vitest";
import { coalesce } from "./coalesce.js";

const ack = (index: number, rest: Partial<Message> = {}) =>
  createMessage({ type: MessageType.appResp, to: 2n, term: 1, index, ...rest });

function append(index: number, count: number, commit: number, to = 2n) {
  const entries = Array.from(
    { length: count },
    (_, i) => ({ type: 0, term: 1, index: index + 1 + i, data: undefined }) as const,
  );
  return createMessage({ type: MessageType.app, to, term: 1, logTerm: 1, index, entries, commit });
}

test("the last acknowledgement stands for the earlier ones", () => {
  expect(coalesce([ack(3), ack(3), ack(7)])).toEqual([ack(7)]);
});

test("a commit index travels with the entries before or after it", () => {
  const messages = [append(5, 0, 4), append(5, 0, 4, 3n), append(5, 2, 4), append(5, 2, 4, 3n), append(7, 0, 5)];
  expect(coalesce(messages)).toEqual([append(5, 2, 5), append(5, 2, 4, 3n)]);
});

test.each([
  ["a rejection", [ack(3), ack(5, { reject: true }), ack(7)]],
  ["another term", [ack(3), ack(7, { term: 2 })]],
  ["another peer", [ack(3), ack(7, { to: 3n })]],
  ["a lower index", [ack(7), ack(3)]],
  ["other types", [ack(0, { type: MessageType.heartbeatResp }), ack(0, { type: MessageType.heartbeatResp })]],
  ["two appends with entries", [append(5, 2, 4), append(7, 2, 4)]],
  ["a probe at another index", [append(5, 2, 4), append(3, 0, 4)]],
  ["a lower commit index", [append(5, 0, 5), append(5, 2, 4)]],
])("nothing is removed for %s", (_, messages) => {
  expect(coalesce(messages)).toEqual(messages);
});
