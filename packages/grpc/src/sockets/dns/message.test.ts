import { expect, test } from "vitest";
import { decodeResponse, recordType } from "./message.js";

const question = { name: "a.test", type: recordType.a };
const head = "1234 8180 0001 0002 0000 0000 0161 0474657374 00 0001 0001";
const alias = "c00c 0005 0001 0000003c 0004 0162c00e";
const address = "c024 0001 0001 0000003c 0004 0a000001";
const bytes = (...parts: string[]) => Buffer.from(parts.join("").replaceAll(" ", ""), "hex");

test("the address behind an alias is read", () => {
  expect(decodeResponse(bytes(head, alias, address), 0x1234, question)?.records).toMatchObject([
    { target: "10.0.0.1" },
  ]);
});

test("responses to other queries and malformed ones are ignored", () => {
  const whole = bytes(head, alias, address);
  expect(decodeResponse(whole, 0x1235, question)).toBeUndefined();
  expect(decodeResponse(whole, 0x1234, { ...question, name: "b.test" })).toBeUndefined();
  expect(decodeResponse(whole, 0x1234, { ...question, type: recordType.aaaa })).toBeUndefined();
  expect(decodeResponse(bytes(head, alias.replace("c00c", "c018"), address), 0x1234, question)).toBeUndefined();
  for (let length = 0; length < whole.length; length++) {
    expect(decodeResponse(whole.subarray(0, length), 0x1234, question)).toBeUndefined();
  }
});
