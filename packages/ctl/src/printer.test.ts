import { createRangeResponse, createResponseHeader, decodeRangeResponse } from "@etcd-ts/api/etcdserverpb";
import { createKeyValue } from "@etcd-ts/api/mvccpb";
import { expect, it } from "vitest";
import { printGet } from "./commands/get.js";
import { printRole } from "./commands/role.js";
import { type Format, Printer } from "./printer.js";

const header = createResponseHeader({ clusterId: 1n, memberId: 2n, revision: 3, raftTerm: 4 });

/** The pieces that are written for keys `k0`, `k1` and so on. */
function printed(format: Format, hex: boolean, values: readonly string[]) {
  const pieces: Buffer[] = [];
  const kvs = values.map((value, i) => createKeyValue({ key: Buffer.from(`k${i}`), value: Buffer.from(value) }));
  const printer = new Printer(format, hex, (text) => pieces.push(Buffer.from(text)));
  printGet(createRangeResponse({ header, kvs, count: kvs.length }), printer);
  return pieces;
}

const base64 = (text: string) => Buffer.from(text).toString("base64");
const escaped = (text: string) => Buffer.from(text).toString("hex").replace(/../g, "\\x$&");

const formats: [Format, boolean, (values: readonly string[]) => string][] = [
  ["simple", false, (values) => values.map((value, i) => `k${i}\n${value}\n`).join("")],
  ["simple", true, (values) => values.map((value, i) => `${escaped(`k${i}`)}\n${escaped(value)}\n`).join("")],
  [
    "fields",
    false,
    (values) =>
      [
        '"ClusterID" : 1\n"MemberID" : 2\n"Revision" : 3\n"RaftTerm" : 4\n',
        ...values.flatMap((value, i) => [
          `"Key" : "k${i}"\n"CreateRevision" : 0\n"ModRevision" : 0\n"Version" : 0\n`,
          `"Value" : "${value.replaceAll("\0", "\\x00")}"\n"Lease" : 0\n`,
        ]),
        `"More" : false\n"Count" : ${values.length}\n`,
      ].join(""),
  ],
  [
    "json",
    false,
    (values) =>
      `${JSON.stringify({
        header: { cluster_id: 1, member_id: 2, revision: 3, raft_term: 4 },
        kvs: values.map((value, i) => ({ key: base64(`k${i}`), value: base64(value) })),
        count: values.length,
      })}\n`,
  ],
];

it.each(formats)("prints many pairs as %s (hex: %s) in a few pieces of limited size", (format, hex, expected) => {
  const values = Array.from({ length: 3000 }, (_, i) => `é\0${"v".repeat(i % 101)}`);
  const pieces = printed(format, hex, values);
  expect(Buffer.concat(pieces).toString()).toBe(expected(values));
  expect(Math.max(...pieces.map(({ length }) => length))).toBeLessThanOrEqual(64 * 1024);
  expect(pieces.length).toBeLessThan(20);
});

it.each(formats)("prints values larger than its buffer as %s (hex: %s)", (format, hex, expected) => {
  const values = ["a", "\0".repeat(70_000), "b", `${"\0".repeat(300_000)}a`, "c"];
  expect(Buffer.concat(printed(format, hex, values)).toString() === expected(values)).toBe(true);
});

it("prints protobuf that decodes to the response", () => {
  const { kvs } = decodeRangeResponse(Buffer.concat(printed("protobuf", false, ["a", "b"])));
  expect(kvs.map(({ value }) => Buffer.from(value).toString())).toEqual(["a", "b"]);
});

it("prints the keys of a role byte for byte", () => {
  const pieces: Buffer[] = [];
  const printer = new Printer("simple", false, (text) => pieces.push(Buffer.from(text)));
  const perm = [{ permType: 0, key: Uint8Array.of(0x61, 0xfd), rangeEnd: Uint8Array.of(0x61, 0xfe) }];
  printRole("é", { header, perm }, printer);
  const expected = "Role \xc3\xa9\nKV Read:\n\t[a\xfd, a\xfe) (prefix a\xfd)\nKV Write:\n";
  expect(Buffer.concat(pieces).toString("latin1")).toBe(expected);
});
