import fc from "fast-check";
import { describe, expect, it } from "vitest";
import { JsonReader } from "./json-reader.js";
import { isJsonError, JsonError, JsonScanner, type JsonToken } from "./json-scanner.js";
import type { MessageCodec } from "./method.js";
import { cluster, kv, lease, maintenance, watch } from "./services.js";
import { encodeUtf8 } from "./utf8.js";

function fromJson<M>(codec: MessageCodec<M, never>, text: string): M {
  const reader = new JsonReader(codec.typeName, encodeUtf8(text));
  while (!reader.step());
  return codec.decode(reader.message());
}

/** The error text, or "ok". */
function outcome(read: () => unknown): string {
  try {
    read();
    return "ok";
  } catch (error) {
    if (isJsonError(error)) return error.message;
    throw error;
  }
}

/**
 * Bodies sent to `/v3/kv/range` and `/v3/kv/txn` of Go etcd 3.7.3, and the message of its answer, or "ok" where the
 * body was read (whatever the request then came to).
 */
const answersOfGo: readonly (readonly ["range" | "txn", string, string])[] = [
  ["range", '{"key":"Zm9v","limit":"x"}', 'proto: (line 1:23): invalid value for int64 field limit: "x"'],
  ["range", '{"key":"Zm9v","limit":1.5}', "proto: (line 1:23): invalid value for int64 field limit: 1.5"],
  ["range", '{"key":5}', "proto: (line 1:8): invalid value for bytes field key: 5"],
  ["range", '{"key":"!"}', 'proto: (line 1:8): invalid value for bytes field key: "!"'],
  [
    "range",
    '{"key":"Zm9v","serializable":"true"}',
    'proto: (line 1:30): invalid value for bool field serializable: "true"',
  ],
  ["range", '{"key":"Zm9v","key":"Zm9v"}', 'proto: (line 1:15): duplicate field "key"'],
  ["range", '{"key":"Zm9v","range_end":"","rangeEnd":""}', 'proto: (line 1:30): duplicate field "rangeEnd"'],
  ["range", "{", "unexpected EOF"],
  ["range", "[]", "proto: syntax error (line 1:1): unexpected token ["],
  ["range", '{"key":"Zm9v"} x', "ok"],
  [
    "txn",
    '{"compare":[{"key":"Zm9v","version":"1","value":"eA=="}]}',
    'proto: (line 1:41): error parsing "value", oneof etcdserverpb.Compare.target_union is already set',
  ],
  [
    "range",
    '{"key":"Zm9v","limit":99999999999999999999}',
    "proto: (line 1:23): invalid value for int64 field limit: 99999999999999999999",
  ],
  ["range", '{"key":"Zm9v","limit":" 1"}', 'proto: (line 1:23): invalid value for int64 field limit: " 1"'],
  ["range", '{"key":"Zm8","limit":"-0"}', "ok"],
  ["txn", '{"compare":{}}', "proto: syntax error (line 1:12): unexpected token {"],
  ["range", "null", "proto: syntax error (line 1:1): unexpected token null"],
  ["txn", '{"compare":[null]}', "proto: syntax error (line 1:13): unexpected token null"],
  ["txn", '{"compare":}', "invalid character '}' looking for beginning of value"],
  ["txn", '{"compare" 1}', "invalid character '1' after object key"],
  ["txn", "{compare:1}", "invalid character 'c' looking for beginning of object key string"],
  [
    "txn",
    '{"compare":[{"lease":9223372036854775808}]}',
    "proto: (line 1:22): invalid value for int64 field lease: 9223372036854775808",
  ],
  ["txn", '{"compare":[{"lease":-9223372036854775808,"target":4,"result":"GREATER","key":"_w"}]}', "ok"],
  ["txn", '{"compare":[{"lease":"1.0"}]}', "ok"],
  ["txn", '{"compare":[{"lease":1e2}]}', "ok"],
  ["txn", '{"compare":[{"lease":1.5e1}]}', "ok"],
  ["txn", '{"compare":[{"lease":""}]}', 'proto: (line 1:22): invalid value for int64 field lease: ""'],
  ["txn", '{"compare":[{"target":1.0,"key":"YQ"}]}', "ok"],
  ["txn", '{"compare":[{"target":"1","key":"YQ"}]}', "ok"],
  [
    "txn",
    '{"compare":[{"target":99999999999,"key":"YQ"}]}',
    "proto: (line 1:23): invalid value for enum field target: 99999999999",
  ],
  ["txn", '{"compare":[{"target":true,"key":"YQ"}]}', "proto: (line 1:23): invalid value for enum field target: true"],
  ["txn", '{"compare":[{"key":"Y Q"}]}', 'proto: (line 1:20): invalid value for bytes field key: "Y Q"'],
  ["txn", '{"compare":[{"key":"YQ\\n"}]}', "ok"],
  ["txn", '{"compare":[{"key":"YR=="}]}', "ok"],
  ["txn", '{"compare":[{"key":"YQ="}]}', 'proto: (line 1:20): invalid value for bytes field key: "YQ="'],
  ["txn", '{"compare":[{"key":"YQ====="}]}', 'proto: (line 1:20): invalid value for bytes field key: "YQ====="'],
  ["txn", '{"compare":[{"key":"-_+/"}]}', 'proto: (line 1:20): invalid value for bytes field key: "-_+/"'],
  ["txn", '{"compare":[{"key":"YQ==YQ=="}]}', 'proto: (line 1:20): invalid value for bytes field key: "YQ==YQ=="'],
  ["txn", '{"compare":[{"key":"YQ=\\n="}]}', 'proto: (line 1:20): invalid value for bytes field key: "YQ=\\n="'],
  ["txn", '{"compare":[{"key":"YQ=\\n=YQ"}]}', 'proto: (line 1:20): invalid value for bytes field key: "YQ=\\n=YQ"'],
  ["txn", '{"compare":[{"key":"===="}]}', 'proto: (line 1:20): invalid value for bytes field key: "===="'],
  ["txn", '{"compare":[{"key":"="}]}', 'proto: (line 1:20): invalid value for bytes field key: "="'],
  ["txn", '{"compare":[{"key":"YQ\\r\\n"}]}', 'proto: (line 1:20): invalid value for bytes field key: "YQ\\r\\n"'],
  ["txn", '{"compare":[{"key":"YWE\\n"}]}', 'proto: (line 1:20): invalid value for bytes field key: "YWE\\n"'],
  ["txn", '{"compare":[{"key":"YWE=\\n"}]}', 'proto: (line 1:20): invalid value for bytes field key: "YWE=\\n"'],
  ["txn", '"x"', 'proto: syntax error (line 1:1): unexpected token "x"'],
  ["txn", "1", "proto: syntax error (line 1:1): unexpected token 1"],
  ["txn", '{"compare":["x"]}', 'proto: syntax error (line 1:13): unexpected token "x"'],
  ["txn", '{"compare":[{"key":"YQ",}]}', "invalid character '}' looking for beginning of object key string"],
  [
    "txn",
    '{"success":[{"request_put":{},"request_range":{}}]}',
    'proto: (line 1:31): error parsing "request_range", oneof etcdserverpb.RequestOp.request is already set',
  ],
  ["txn", '{"success":[{"request_put":null,"request_range":{"key":"YQ"}}]}', "ok"],
  ["txn", '{"zz":[1,{"a":tru}]}', "invalid character '}' in literal true (expecting 'e')"],
  ["txn", '{"zz":"\\x"}', "invalid character 'x' in string escape code"],
  ["txn", '{"compare":[{"lease":01}]}', "invalid character '1' after object key:value pair"],
  ["txn", '{"compare":[{"lease":+1}]}', "invalid character '+' looking for beginning of value"],
  ["txn", '{"compare":[{"lease":"01"}]}', 'proto: (line 1:22): invalid value for int64 field lease: "01"'],
  ["txn", '{"compare":[{"lease":"+1"}]}', 'proto: (line 1:22): invalid value for int64 field lease: "+1"'],
  ["txn", '{"compare":[{"lease":"1e2"}]}', "ok"],
  ["txn", '{"compare":[{"lease":"1E+2"}]}', "ok"],
  ["txn", '{"compare":[{"lease":1e20}]}', "proto: (line 1:22): invalid value for int64 field lease: 1e20"],
  ["txn", '{"compare":[{"lease":1e-1}]}', "proto: (line 1:22): invalid value for int64 field lease: 1e-1"],
  ["txn", '{"compare":[{"lease":10e-1}]}', "ok"],
  ["txn", '{"compare":[{"lease":0e99999999999}]}', "ok"],
  ["txn", '{"compare":[{"lease":[]}]}', "proto: (line 1:22): invalid value for int64 field lease: ["],
  ["txn", '{"compare":[{"lease":{}}]}', "proto: (line 1:22): invalid value for int64 field lease: {"],
  ["txn", ' {"\\u0063ompare":[]}', "ok"],
  ["txn", '{"zz":nul}', "invalid character '}' in literal null (expecting 'l')"],
  ["txn", '{"zz":-}', "invalid character '}' in numeric literal"],
  ["txn", '{"zz":1.}', "invalid character '}' after decimal point in numeric literal"],
  ["txn", '{"zz":1e}', "invalid character '}' in exponent of numeric literal"],
  ["txn", '{"zz":"a\u0001"}', "invalid character '\\x01' in string literal"],
  ["txn", '{"zz":"\\u00g0"}', "invalid character 'g' in \\u hexadecimal character escape"],
  ["txn", '{"a":1 "b"}', "invalid character '\"' after object key:value pair"],
  ["txn", "[1 2]", "invalid character '2' after array element"],
  ["txn", '{"zz":[1 2]}', "invalid character '2' after array element"],
  ["txn", "{\"zz\":'a'}", "invalid character '\\'' looking for beginning of value"],
  ["txn", '{\n"compare":\n [{"lease":"é"}]}', 'proto: (line 3:12): invalid value for int64 field lease: "é"'],
  ["txn", '{"compare":["é",5]}', 'proto: syntax error (line 1:13): unexpected token "é"'],
  ["txn", '{"compare":[{"é":1,"lease":{}}]}', "proto: (line 1:28): invalid value for int64 field lease: {"],
  [
    "txn",
    '{"success":[{"request_txn":{"success":[{"request_put":{"lease":"a"}}]}}]}',
    'proto: (line 1:64): invalid value for int64 field lease: "a"',
  ],
  ["txn", "", "ok"],
  ["txn", "  ", "ok"],
];

describe("JsonReader", () => {
  it.each(answersOfGo)("%s %j: %s", (method, body, expected) => {
    const codec = kv[method].request as MessageCodec<object, object>;
    expect(outcome(() => fromJson(codec, body))).toBe(expected);
  });

  it("takes proto names, lowerCamel names, numbers and strings", () => {
    expect(
      fromJson(
        kv.range.request,
        '{"key":"YQ","rangeEnd":"AA==","limit":"5","min_mod_revision":7,"sort_order":"DESCEND","sort_target":3,"keys_only":true}',
      ),
    ).toEqual(
      kv.range.request.create({
        key: encodeUtf8("a"),
        rangeEnd: Uint8Array.of(0),
        limit: 5,
        minModRevision: 7,
        sortOrder: 2,
        sortTarget: 3,
        keysOnly: true,
      }),
    );
    expect(fromJson(cluster.memberUpdate.request, '{"ID":"1","peerURLs":["http://a","http://b"]}')).toEqual({
      id: 1n,
      peerUrls: ["http://a", "http://b"],
    });
  });

  it("reads ids without loss, as digits and as strings", () => {
    const id = (text: string): bigint => fromJson(lease.leaseRevoke.request, `{"ID":${text}}`).id;
    expect(id("9223372036854775807")).toBe(2n ** 63n - 1n);
    expect(id('"-9223372036854775808"')).toBe(-(2n ** 63n));
    expect(id("9007199254740993")).toBe(2n ** 53n + 1n);
    expect(fromJson(cluster.memberRemove.request, '{"ID":18446744073709551615}').id).toBe(2n ** 64n - 1n);
    expect(outcome(() => fromJson(cluster.memberRemove.request, '{"ID":-1}'))).toBe(
      "proto: (line 1:7): invalid value for uint64 field ID: -1",
    );
  });

  it("saturates what is only compared", () => {
    expect(fromJson(kv.range.request, '{"limit":9223372036854775807,"revision":"-9223372036854775808"}')).toMatchObject(
      {
        limit: 2 ** 53,
        revision: -(2 ** 53),
      },
    );
  });

  it("reads oneofs", () => {
    expect(fromJson(watch.watch.request, '{"create_request":{"key":"YQ","filters":["NOPUT",1]}}')).toMatchObject({
      requestUnion: { kind: "createRequest", value: { key: encodeUtf8("a"), filters: [0, 1] } },
    });
    expect(fromJson(watch.watch.request, '{"progress_request":{}}')).toEqual({
      requestUnion: { kind: "progressRequest", value: {} },
    });
    expect(fromJson(watch.watch.request, "{}")).toEqual({ requestUnion: undefined });
  });

  it("ignores names that only JavaScript knows", () => {
    expect(
      fromJson(maintenance.alarm.request, '{"action":"constructor","__proto__":{"alarm":1},"toString":1}'),
    ).toEqual({
      action: 0,
      memberId: 0n,
      alarm: 0,
    });
  });

  it("refuses text with lone surrogates", () => {
    expect(outcome(() => fromJson(maintenance.downgrade.request, '{"version":"\\ud800"}'))).toContain("invalid value");
    expect(fromJson(maintenance.downgrade.request, '{"version":"\\ud834\\udd1e"}').version).toBe("𝄞");
  });

  it("goes as deep as Go does", () => {
    const nested = (levels: number): string => `{"a":${"[".repeat(levels)}${"]".repeat(levels)}}`;
    expect(outcome(() => fromJson(kv.range.request, nested(9999)))).toBe("ok");
    const tooDeep = "invalid character '[' exceeded max depth";
    expect(outcome(() => fromJson(kv.range.request, nested(10_000)))).toBe(tooDeep);
    expect(outcome(() => fromJson(kv.range.request, "[".repeat(1_000_000)))).toBe(tooDeep);
  });

  it("nests transactions as deep as their decoder", () => {
    const nested = (levels: number): string =>
      `${'{"success":[{"request_txn":'.repeat(levels)}{"compare":[{"key":"YQ=="}]}${"}]}".repeat(levels)}`;
    let txn = fromJson(kv.txn.request, nested(499));
    for (let level = 0; level < 499; level++) txn = txn.success[0]?.request?.value as typeof txn;
    expect(txn.compare[0]?.key).toEqual(encodeUtf8("a"));
  });

  it.each([
    ["empty messages", `{"compare":[${"{},".repeat(300_000)}{}]}`, 50],
    ["unknown values", `{"x":[${"1,".repeat(400_000)}1]}`, 40],
    ["unknown names", `{${'"a":1,'.repeat(150_000)}"b":1}`, 40],
    ["escapes", `{"key":"${"\\u0041".repeat(150_000)}"}`, 1],
  ])("reads many %s in small steps", (_, text, stepsMin) => {
    const reader = new JsonReader("etcdserverpb.TxnRequest", encodeUtf8(text));
    let steps = 1;
    while (!reader.step()) steps++;
    reader.message();
    expect(steps).toBeGreaterThanOrEqual(stepsMin);
  });

  it("shows a refused value, but not at any length", () => {
    expect(outcome(() => fromJson(kv.range.request, `{"limit":"${"9".repeat(100_000)}"}`)).length).toBeLessThan(2000);
  });
});

describe("JsonScanner", () => {
  it("accepts what JSON.parse accepts, and the same values", () => {
    fc.assert(
      fc.property(fc.json({ maxDepth: 6 }), fc.nat(3), (text, indent) => {
        const spaced = JSON.stringify(JSON.parse(text), null, indent);
        expect(parsed(spaced)).toEqual(JSON.parse(spaced));
      }),
    );
  });

  it("refuses what JSON.parse refuses, as far as it reads", () => {
    fc.assert(
      fc.property(
        fc.json({ maxDepth: 4 }),
        fc.nat(200),
        fc.constantFrom("", '"', "\\", ",", "}", "]", "x", "\n", "1"),
        (text, at, inserted) => {
          const damaged = text.slice(0, at) + inserted + text.slice(at + 1);
          if (isJson(damaged)) expect(parsed(damaged)).toEqual(JSON.parse(damaged));
          else if (outcome(() => parsed(damaged)) === "ok") {
            // Only what follows the first value was wrong, or there was none.
            const prefixes = Array.from({ length: damaged.length + 1 }, (_, end) => damaged.slice(0, end));
            expect(damaged.trim() === "" || prefixes.some(isJson)).toBe(true);
          }
        },
      ),
      { numRuns: 500 },
    );
  });
});

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** The value that the tokens of a text make. */
function parsed(text: string): unknown {
  const bytes = encodeUtf8(text);
  const scanner = new JsonScanner(bytes);
  const read = (token: JsonToken): unknown => {
    switch (token) {
      case "{": {
        const members: [string, unknown][] = [];
        while (scanner.next() !== "}") members.push([scanner.text()!, read(scanner.next())]);
        return Object.fromEntries(members);
      }
      case "[": {
        const items: unknown[] = [];
        for (let next = scanner.next(); next !== "]"; next = scanner.next()) items.push(read(next));
        return items;
      }
      case "string":
        return scanner.text();
      case "end":
        return null;
      default:
        return JSON.parse(new TextDecoder().decode(bytes.subarray(scanner.start, scanner.end)));
    }
  };
  return read(scanner.next());
}

it("recognises its errors", () => {
  expect(isJsonError(new JsonError("x"))).toBe(true);
  expect(isJsonError(new Error("x"))).toBe(false);
});
