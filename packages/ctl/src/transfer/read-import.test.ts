import { expect, test } from "vitest";
import { encodeText } from "./bytes.js";
import { readImport } from "./read-import.js";

const read = (name: string, file: string | Buffer, format?) =>
  readImport({ name, bytes: Buffer.from(file) }, format, { prefix: "p/", separator: "/" }, () => import("yaml"));
const values = async (name: string, file: string | Buffer, format?) =>
  Object.fromEntries((await read(name, file, format)).entries.map(({ key, value }) => [key.slice(2), value]));

const nested = {
  "db/id": "9007199254740993",
  "db/version": "1.10",
  "db/name": encodeText("é值 "),
  on: "true",
  ports: '[80,1.10,{"a":null}]',
  none: "{}",
  text: "a\nb\n",
};

test.each([
  [
    "a.json",
    `{"db": {"id": 9007199254740993, "version": 1.10, "name": "é值 "},
      "on": true, "ports": [80, 1.10, {"a": null}], "none": {}, "text": "a\\nb\\n"}`,
    nested,
  ],
  [
    "a.yaml",
    '# a\n---\ndb:\n  id: 9007199254740993\n  version: 1.10 # b\n  name: "é值 "\non: true\nports:\n- 80\n- 1.10\n- a:\nnone: {}\ntext: |\n  a\n  b\n---\n',
    nested,
  ],
  [
    ".env.local",
    `# a\nexport A = 1 # b\nB='a#b=c'\nC="x\\ny\\t\\" # c\nD='\\n $A\n#2'\nE=\nF= # d\nG=\${A}é\nA=1`,
    { A: "1", B: "a#b=c", C: "x\ny\\t\\", D: "\\n $A\n#2", E: "", F: "", G: encodeText("$" + "{A}é") },
  ],
])("%s is read alike in every encoding, with every line ending, and without its name", async (name, text, expected) => {
  const utf16 = () => Buffer.from(`\ufeff${text}`, "utf16le");
  const files = [text, `\ufeff${text}`, text.replaceAll("\n", "\r\n"), text.replaceAll("\n", "\r")];
  for (const file of [...files, utf16(), utf16().swap16()]) {
    expect(await values(name, file)).toEqual(expected);
    expect(await values("file.txt", file)).toEqual(expected);
  }
});

test("YAML scalars stay as they are written; aliases, merge keys and binary values are resolved", async () => {
  const file = "a: &a {mode: 0755, b: no}\nc:\n  b: 1e3\n  <<: *a\nd: [0x1f, True, *a]\n007: !!binary AP8B\n";
  expect(await values("a.yml", file)).toEqual({
    ...{ "a/mode": "0755", "a/b": "no", "c/mode": "0755", "c/b": "1e3" },
    ...{ d: '["0x1f",true,{"mode":"0755","b":"no"}]', "007": "\0\xff\x01" },
  });
});

test("an export keeps its full names, unless plain JSON is chosen", async () => {
  const file = '{"keys":[{"key":"a","value":"b"}]}';
  expect(await read("a.json", file)).toMatchObject({ format: "keys", entries: [{ key: "a", value: "b" }] });
  expect(await values("a.json", file, "json")).toEqual({ keys: '[{"key":"a","value":"b"}]' });
  expect(await values("a.json", '{"header":{"a":1},"keys":["x"]}')).toEqual({ "header/a": "1", keys: '["x"]' });
});

const aliases = Array.from({ length: 30 }, (_, n) => `a${n + 1}: &a${n + 1} [*a${n}, *a${n}]`);

test.each([
  ["a.json", '{"a": 1,\n"b": null}', "line 2: nullValue b"],
  ["a.json", '{"a": {"b": 1},\n"a/b": 2}', "line 2: duplicateKey p/a/b"],
  ["a.json", '{"a": 1,\n"a": 2}', "line 2: repeatedField a"],
  ["a.json", '{"a": 1,\n"\\ud800": 2}', /^line 2: loneSurrogate/],
  ["a.json", "\n[1]", "line 2: notMapping"],
  ["a.json", "{}", "noKeys"],
  ["a.json", "[".repeat(200_000), "expandsTooFar"],
  ["a.json", '{"keys":[\n{"key":"a"}]}', "line 2: missingField value"],
  ["a.yaml", "a: 1\nb:\nc: 2", "line 2: nullValue b"],
  ["a.yaml", "a: 1\na: 2", "line 2: repeatedField a"],
  ["a.yaml", "a:\n\tb: 1", /^line 2: yaml Tabs/],
  ["a.yaml", "a: 1\n---\nb: 2", "line 2: severalDocuments"],
  ["a.yaml", "a: 1\nb: !vault x", "line 2: unknownTag !vault"],
  ["a.yaml", "a: 1\nb: *c", "line 2: unknownAlias c"],
  ["a.yaml", "a: 1\nb: !!binary hello!", /^line 2: /],
  ["a.yaml", "a: 1\nb: {{ .Value }}", "line 2: badName"],
  ["a.yaml", "a: &a\n  b: *a", /expandsTooFar$/],
  ["a.yaml", `a0: &a0 ${"x".repeat(10_000)}\n${aliases.join("\n")}`, /expandsTooFar$/],
  ["a.yaml", "just text", "line 1: notMapping"],
  ["a.yaml", "# nothing\n", "noKeys"],
  ["a.yaml", "a: 1\nb: 2\0", "line 2: zeroByte"],
  [".env", "[section]\nA=1", "line 1: notAssignment"],
  [".env", "A=1\nB: 2", "line 2: notAssignment"],
  [".env", 'A=1\nB="2\nC=3', "line 2: unclosedQuote B"],
  [".env", 'A=1\nB="2\nC="3"', "line 2: afterQuote B"],
  [".env", 'A=1\nB="a\\"b"', "line 2: afterQuote B"],
  [".env", Buffer.from("A=1\rB=caf\xe9", "latin1"), "line 2: encoding"],
])("refuses %s, case %#", async (name, file, message) => {
  const error = await read(name, file).catch((caught) => caught);
  expect(error.name).toBe("ImportError");
  expect(error.message).toMatch(message);
});

test("an export is not taken for one YAML setting because of its file's name", async () => {
  const file = '{"keys":[\n{"key":"p/a","value":"1"}\n]}\n';
  expect(await values("app.yaml", file)).toEqual({ a: "1" });
  await expect(read("app.yaml", "keys:\n  - key: p/a\n    value: 1\n")).rejects.toThrow("notKeyFile");
  expect(await values("app.yaml", "keys: [a, b]\n")).toEqual({ keys: '["a","b"]' });
});

test.each([
  ...["t=Issue #42", "u=https\\://host", 'q="a"', "s=a ", "!c=d", "k:x=y", "export e=1", "l=a\\\n  m=b"].map((line) => [
    "app.properties",
    line,
  ]),
  ...["env.PROPERTIES.example", "a.properties~", "a.properties-prod", "a.props"].map((name) => [name, "t=a#b"]),
  ...["t=a ; b", ";c=d", "t=Issue #42", "  more=text"].map((line) => ["app.ini", line]),
  ...['t="a\\tb"', '"q"=1', "d.e=1", 'l=["#"]'].map((line) => ["app.toml", line]),
  ["app.tfvars", "n=1 // one"],
  ...["t=a#b", 'p="$HOME"', 'n="a\\nb"'].map((line) => ["env.sh", line]),
])("%s with %j is read as .env only if that is chosen", async (name, line) => {
  await expect(read(name, `a=1\n${line}\n`)).rejects.toThrow("line 2: otherFormat");
  expect(await values(name, `a=1\n${line}\n`, "env")).toMatchObject({ a: "1" });
});

test.each([
  ["app.properties", "t: Issue #42"],
  ["app.properties", "db:\n  port: 1"],
  ["app.ini", "[db]\nport=1"],
  ["app.csv", "url,host?a=b"],
  ["app.csv", "key,value\na,1"],
])("%s with %j is refused", async (name, file) => {
  await expect(read(name, file)).rejects.toThrow("otherFormat");
});

test.each([
  ["app.properties", "# c\r\na=0\r\n\r\n  a = é b\r\n"],
  ["app.properties", "a: é b"],
  ["app.ini", "a = é b \n"],
  ["app.toml", 'a = "é b" # c'],
  ["env.sh", "#!/bin/sh\nexport a='é b' # c"],
  ["app.properties.env", "a=é b # c"],
  ["cloud.cfg", "a: 'é b'"],
])("%s with %j means the same in both formats, and is read", async (name, file) => {
  expect(await values(name, file)).toEqual({ a: encodeText("é b") });
});

test("an escape or a dollar sign that means the same in .env is read", async () => {
  expect(await values("env.sh", 'a="C:\\x"\nb="^b$"')).toEqual({ a: "C:\\x", b: "^b$" });
});

test("Consul's export keeps its names and bytes, and its flags are reported", async () => {
  const entries = [
    { key: "app/", flags: 0, value: "" },
    { key: "app/é", flags: 42, value: "AP8B", namespace: "default", partition: "default" },
  ];
  for (const name of ["kv.json", "kv.yaml", "-"]) {
    expect(await read(name, JSON.stringify(entries, undefined, "\t"))).toMatchObject({
      format: "keys",
      entries: [
        { key: "app/", value: "" },
        { key: encodeText("app/é"), value: "\0\xff\x01" },
      ],
      caveats: new Map([["consulFlags", ["app/é"]]]),
    });
  }
  await expect(read("-", "[]")).rejects.toThrow("noKeys");
  // Without Consul's flags, nothing says that the value is in base64.
  await expect(read("-", '[{"key":"a","value":"true"}]')).rejects.toThrow("notMapping");
});
