import fc from "fast-check";
import { expect, test } from "vitest";
import { encodeText, fromBytes } from "./bytes.js";
import { decodeFile } from "./file-text.js";
import { JsonDocument } from "./json-document.js";
import { fileEnd, fileHead, writeEntry } from "./key-file.js";
import { readKeyFile } from "./read-key-file.js";

const read = (file: string | Buffer) => readKeyFile(new JsonDocument(decodeFile(Buffer.from(file))));
/** The entry is on line 3. */
const fileWith = (entry: string) => `${fileHead}{"key":"first","value":"1"},\n${entry}${fileEnd}`;
const etcdctl = (kvs: string) => `{"header":{"revision":3},"kvs":[${kvs}],"count":1}`;

test("an exported file is read back exactly", () => {
  const bytes = fc.oneof(fc.uint8Array().map(fromBytes), fc.string({ unit: "binary" }).map(encodeText));
  const id = fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).filter((each) => each !== 0n);
  const lease = fc.option(fc.record({ id: id.map(String), ttlSeconds: fc.constantFrom(60, undefined) }), {
    nil: undefined,
  });
  const entry = fc.record({ key: bytes.filter((key) => key !== ""), value: bytes, lease });
  const property = fc.property(fc.uniqueArray(entry, { minLength: 1, selector: ({ key }) => key }), (entries) => {
    expect(read(fileHead + entries.map(writeEntry).join(",\n") + fileEnd).entries).toEqual(entries);
  });
  fc.assert(property, { seed: 1 });
});

test.each([
  ['{"port": 80, "id": 9007199254740993, "a": "b c"}', '{"port":80,"id":9007199254740993,"a":"b c"}'],
  ["9007199254740993", "9007199254740993"],
  ["1.10", "1.10"],
  ["1e400", "1e400"],
  ["false", "false"],
  ["[]", "[]"],
])("the value %s is stored as JSON text", (source, value) => {
  const file = read(fileWith(`{"key":"a","value":${source}}`));
  expect(file.entries[1]?.value).toBe(value);
  expect(file.jsonValueCount).toBe(1);
});

test("UTF-8 is read with or without a byte order mark, and UTF-16 with one", () => {
  const text = fileWith('{"key":"a","value":"é值\ufffd"}');
  const utf16 = () => Buffer.from(`\ufeff${text}`, "utf16le");
  for (const file of [text, `\ufeff${text}`, utf16(), utf16().swap16()]) {
    expect(read(file).entries[1]?.value).toBe(encodeText("é值\ufffd"));
  }
});

test("etcdctl's output is read with its empty values and 64-bit lease IDs", () => {
  expect(read(etcdctl('{"key":"YQ==","value":"Yg==","lease":7587862072907184133},{"key":"Yg=="}')).entries).toEqual([
    { key: "a", value: "b", lease: { id: "7587862072907184133" } },
    { key: "b", value: "" },
  ]);
});

test.each([
  ["Windows-1252", Buffer.from(fileWith('{"key":"a","value":"caf\xe9"}'), "latin1"), "line 3: encoding"],
  ["GBK", Buffer.from(fileWith('{"key":"a","value":"\xc4\xe3\xba\xc3"}'), "latin1"), "line 3: encoding"],
  ["UTF-16 without a mark", Buffer.from(fileWith('{"key":"a","value":"b"}'), "utf16le"), "line 1: zeroByte"],
  ["a lone surrogate", Buffer.from(`\ufeff${fileWith('{"key":"a","value":"\ud800"}')}`, "utf16le"), "line 3: encoding"],
  ["--keys-only", etcdctl('{"key":"YQ==","version":1}'), "line 1: keysOnly"],
  ["plain text in etcdctl's format", etcdctl('{"key":"YQ==","value":"hello"}'), "line 1: notBase64 value"],
  ["kvs without etcdctl's header", '{"kvs":[{"key":"name","value":"text"}]}', "line 1: notKeyFile"],
  ["--count-only", '{"header":{},"count":3}', "noKeys"],
  ["an empty file", "", "noKeys"],
  ["plain JSON", '{"port":80}', "line 1: notKeyFile"],
  ["a truncated file", fileWith('{"key":"a","value":"b"}').slice(0, -4), "line 3: syntax "],
  ["two files in one", `${etcdctl("")}\n{}`, "line 2: syntax {}"],
  ["no value", fileWith('{"key":"a"}'), "line 3: missingField value"],
  ["no key", fileWith('{"key":"","value":"a"}'), "line 3: missingField key"],
  ["null", fileWith('{"key":"a","value":null}'), "line 3: nullValue value"],
  ["a misspelt field", fileWith('{"key":"a","Value":"b"}'), "line 3: unknownField Value"],
  ["a key that is an object", fileWith('{"key":{},"value":"b"}'), "line 3: notString key"],
  ["two values", fileWith('{"key":"a","value":"b","value":"c"}'), "line 3: repeatedField value"],
  ["text and base64", fileWith('{"key":"a","value":"b","valueBase64":"Yw=="}'), "line 3: repeatedField value"],
  ["half a surrogate pair", fileWith('{"key":"a","value":"\\ud800"}'), "line 3: loneSurrogate value"],
  ["a key with two values", fileWith('{"key":"first","value":"2"}'), "line 3: duplicateKey first"],
  ["a TTL without a lease", fileWith('{"key":"a","value":"b","ttl":5}'), "line 3: ttlWithoutLease"],
  ["a last line that was removed", fileWith(""), "line 2: trailingComma"],
  ["a comma after the last field", fileWith('{"key":"a","value":"b", }'), "line 3: trailingComma"],
  [
    "a last line that was added",
    fileWith('{"key":"a","value":"b"}\r\n\r\n{"key":"c","value":"d"}'),
    "line 3: missingComma",
  ],
  ["a list that is not closed", '{"keys":[\n{"key":"a","value":"b"}\n}', "line 3: syntax }"],
  ["a colour without quotes", fileWith('{"key":"a","value": #fff}'), "line 3: syntax #fff}"],
  ["a line that was commented out", fileWith('// {"key":"a","value":"b"}'), "line 3: jsonComment"],
  ["a comment as in YAML", fileWith("# a"), "line 3: jsonComment"],
  ["a quote within a value", fileWith('{"key":"a","value":"b""c"}'), 'line 3: syntax "c"}'],
  ["a negative TTL", fileWith('{"key":"a","value":"b","lease":"1f","ttl":-5}'), "line 3: badTtl ttl"],
  ["an entry that is a string", fileWith('"a"'), "line 3: notEntry"],
])("refuses %s", (_, file, message) => {
  expect(() => read(file)).toThrow(expect.objectContaining({ name: "ImportError", message }));
});
