import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { secretsIn } from "@etcd-ts/cli";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { DirectOutput } from "./direct-output.js";
import { lineFormat } from "./line-format.js";
import { LineWriter } from "./line-writer.js";
import { createNodeLogger } from "./logger.js";
import { openJournal } from "./open-output.js";
import { openAuditWriter } from "./writers.js";

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-log-"));
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

test("each output gets every line, as JSON or for people", async () => {
  const outputs = [join(directory, "a.log"), join(directory, "b.log")];
  const json = createNodeLogger({ level: "info", format: "json", outputs, rotation: undefined });
  json.log("info", "hello", { id: 7n, "remote-addr": "x" });
  json.log("debug", "unheard");
  await json.close();
  const [first = "", second = ""] = outputs.map((path) => readFileSync(path, "utf8"));
  expect(first).toBe(second);
  expect(JSON.parse(first)).toMatchObject({ level: "info", msg: "hello", id: "7", "remote-addr": "x" });
  expect(Object.keys(JSON.parse(first)).slice(0, 4)).toEqual(["level", "ts", "caller", "msg"]);
  const console = createNodeLogger({
    level: "info",
    format: "console",
    outputs: [outputs[0] ?? ""],
    rotation: undefined,
  });
  console.log("warn", "careful", { a: 1, b: ["x:y,z", 2] });
  console.log("error", "alone");
  await console.close();
  const lines = readFileSync(outputs[0] ?? "", "utf8")
    .split("\n")
    .slice(1);
  expect(lines).toEqual([
    expect.stringMatching(/^2\S+Z\twarn\tlog\/logger\.test\.ts:\d+\tcareful\t\{"a": 1, "b": \["x:y,z", 2\]\}$/),
    expect.stringMatching(/^\S+\terror\t\S+\talone$/),
    "",
  ]);
});

test("of many lines alike in a second the first hundred are written, and then each hundredth", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  try {
    const path = join(directory, "a.log");
    const logger = createNodeLogger({ level: "info", format: "json", outputs: [path], rotation: undefined });
    for (let second = 0; second < 2; second++) {
      for (let i = 1; i <= 1000; i++) logger.log("warn", "slow", { i });
      logger.log("warn", "other");
      logger.log("error", "slow");
      vi.advanceTimersByTime(1000);
    }
    await logger.close();
    const lines = readFileSync(path, "utf8").trimEnd().split("\n");
    expect(lines).toHaveLength(2 * (100 + 9 + 2));
    expect(JSON.parse(lines[108] ?? "")).toMatchObject({ msg: "slow", i: 1000 });
  } finally {
    vi.useRealTimers();
  }
});

const settings = { level: "info", format: "json", rotation: undefined } as const;

test("the journal gets each line with its priority, and the fallback those from before it listened", async () => {
  const path = join(directory, "journal");
  let [refused, text] = ["", ""];
  const write = (bytes: Uint8Array) => {
    refused += Buffer.from(bytes);
    return bytes.length;
  };
  const output = openJournal(path, new DirectOutput({ write }));
  const lines = new LineWriter(output, { waitingBytesMax: 10_000, delayMs: 0, gapLine: String });
  lines.write('{"level":"info"}\n');
  await vi.waitFor(() => expect(refused).toBe('{"level":"info"}\n'), 120_000);
  const server = createServer((socket) =>
    socket.end().on("data", (chunk) => {
      text += chunk;
    }),
  );
  await once(server.listen(path), "listening");
  lines.write('{"level":"warn"}\n');
  await vi.waitFor(() => expect(text).toContain("warn"), 120_000);
  lines.write("time\tfatal\n");
  await vi.waitFor(() => expect(text).toBe('etcd\n\n6\n1\n0\n0\n0\n<4>{"level":"warn"}\n<2>time\tfatal\n'), 120_000);
  await lines.close();
  server.close();
});

test("a wrong path is refused", () => {
  expect(() => createNodeLogger({ ...settings, outputs: [join(directory, "a/b")] })).toThrow(/ENOENT.*a\/b/);
});

test("a field is shortened, whatever it is made of", () => {
  const long = "=a:".repeat(500_000);
  const circular: unknown[] = [];
  circular.push(circular);
  const format = lineFormat("json", []);
  for (const value of [long, new Error(long), [long, long], { a: { long } }, long.split(":"), circular]) {
    expect(format("warn", { value }).length).toBeLessThan(34_000);
  }
  expect(JSON.parse(format("warn", { long })).long).toMatch(/^=a:.*… \(1500000 characters\)$/);
});

test("a key that looks like a secret is logged as it is", () => {
  const key = "mailto:bob@example.test?password=no";
  expect(JSON.parse(lineFormat("json", [])("info", { key })).key).toBe(key);
});

test("timestamps follow the wall clock when it is set", async () => {
  vi.useFakeTimers({ toFake: ["Date", "performance"] });
  try {
    const path = join(directory, "a.log");
    const logger = createNodeLogger({ level: "info", format: "json", outputs: [path], rotation: undefined });
    const times = ["2030-01-01T10:00:00", "2030-01-01T12:00:00", "2030-01-01T09:00:00"];
    for (const time of times) {
      vi.setSystemTime(new Date(`${time}.500Z`));
      logger.log("info", "now");
    }
    await logger.close();
    expect(readFileSync(path, "utf8").match(/(?<="ts":")[^.]+/g)).toEqual(times);
  } finally {
    vi.useRealTimers();
  }
});

test("logs hold neither control characters nor passwords, and their JSON keeps its meaning", async () => {
  const text = "a\u009b\u202e\u007f\u2028\u{e0001}\u001b\né";
  const [json, console, audit] = ["json", "console", "audit"].map((name) => join(directory, name));
  for (const [format, path] of Object.entries({ json, console })) {
    const secrets = ["https://u:Xyzzy@h:1", "s3://k:Xyzzy/x@b"].flatMap(secretsIn);
    const logger = createNodeLogger({ ...settings, format, outputs: [path], secrets });
    logger.log("info", text, { text, urls: ["https://u:Xyzzy@h:1"], error: new Error("GET s3://k:Xyzzy/x@b") });
    await logger.close();
  }
  const lines = openAuditWriter(audit, { log: () => {} });
  lines.write(`${JSON.stringify({ text })}\n`);
  await lines.close();
  for (const path of [json, console, audit]) expect(readFileSync(path, "utf8")).toMatch(/^(?!.*Xyzzy)[\t -~é]+\n$/);
  for (const path of [json, audit]) expect(JSON.parse(readFileSync(path, "utf8")).text).toBe(text);
});
