import { once } from "node:events";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { JournalOutput } from "./journal.js";
import { LineFile } from "./line-file.js";
import { LineWriter } from "./line-writer.js";
import { createNodeLogger } from "./logger.js";

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-log-"));
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

const rotation = { megabytesMax: 1, daysMax: 0, backupsMax: 2, localTime: false, compress: false };

test("each output gets every line, as JSON or for people", () => {
  const outputs = [join(directory, "a.log"), join(directory, "b.log")];
  const json = createNodeLogger({ level: "info", format: "json", outputs, rotation: undefined });
  json.log("info", "hello", { id: 7n, "remote-addr": "x" });
  json.log("debug", "unheard");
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
  const lines = readFileSync(outputs[0] ?? "", "utf8")
    .split("\n")
    .slice(1);
  expect(lines).toEqual([
    expect.stringMatching(/^2\S+Z\twarn\tplatform\/logger\.test\.ts:\d+\tcareful\t\{"a": 1, "b": \["x:y,z", 2\]\}$/),
    expect.stringMatching(/^\S+\terror\t\S+\talone$/),
    "",
  ]);
});

test("of many lines alike in a second the first hundred are written, and then each hundredth", () => {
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
    const lines = readFileSync(path, "utf8").trimEnd().split("\n");
    expect(lines).toHaveLength(2 * (100 + 9 + 2));
    expect(JSON.parse(lines[108] ?? "")).toMatchObject({ msg: "slow", i: 1000 });
  } finally {
    vi.useRealTimers();
  }
});

test("a full file is renamed, and only the newest are kept", async () => {
  const path = join(directory, "etcd.log");
  const file = new LineFile(path, rotation);
  const line = `${"x".repeat(400_000)}\n`;
  for (let n = 0; n < 12; n++) file.write(line);
  await vi.waitFor(() => expect(readdirSync(directory)).toHaveLength(3), 120_000);
  file.close();
  const names = readdirSync(directory).sort();
  expect(names[2]).toBe("etcd.log");
  expect(names[0]).toMatch(/^etcd-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}\.log$/);
  for (const name of names) expect(readFileSync(join(directory, name), "utf8").length % line.length).toBe(0);
});

test("old files are compressed if that is asked for", async () => {
  const file = new LineFile(join(directory, "etcd.log"), { ...rotation, compress: true });
  file.write(`${"a".repeat(2 ** 20)}\n`);
  file.write("b\n");
  const compressed = await vi.waitFor(() => {
    const names = readdirSync(directory);
    expect(names).toHaveLength(2);
    return names.find((name) => name.endsWith(".log.gz")) ?? expect.fail();
  }, 120_000);
  file.close();
  expect(gunzipSync(readFileSync(join(directory, compressed)))).toHaveLength(2 ** 20 + 1);
});

test("the journal gets each line with its priority", async () => {
  const path = join(directory, "journal");
  const server = createServer().listen(path);
  await once(server, "listening");
  const connected = once(server, "connection") as Promise<[Socket]>;
  const journal = new JournalOutput(path);
  journal.write("one\n", "warn");
  journal.write("two\n", "info");
  const [socket] = await connected;
  let text = "";
  socket.on("data", (chunk) => {
    text += String(chunk);
  });
  await vi.waitFor(() => expect(text).toBe("etcd\n\n6\n1\n0\n0\n0\n<4>one\n<6>two\n"), 120_000);
  socket.destroy();
  server.close();
});

test("lines that come faster than they are written are counted, not kept", async () => {
  const path = join(directory, "audit");
  let dropped = 0;
  const lines = new LineWriter(path);
  lines.onDropped = () => {
    dropped++;
  };
  const line = `${"x".repeat(2 ** 20 - 1)}\n`;
  for (let n = 0; n < 30; n++) lines.write(line);
  expect(dropped).toBeGreaterThan(0);
  await vi.waitFor(() => expect(readFileSync(path).length).toBeGreaterThan(2 ** 20), 120_000);
  lines.write("last\n");
  await lines.close();
  expect(readFileSync(path, "utf8").slice(-40)).toContain(`{"dropped":${dropped}}\nlast\n`);
});

test("timestamps follow the wall clock when it is set", () => {
  vi.useFakeTimers({ toFake: ["Date", "performance"] });
  try {
    const path = join(directory, "a.log");
    const logger = createNodeLogger({ level: "info", format: "json", outputs: [path], rotation: undefined });
    const times = ["2030-01-01T10:00:00", "2030-01-01T12:00:00", "2030-01-01T09:00:00"];
    for (const time of times) {
      vi.setSystemTime(new Date(`${time}.500Z`));
      logger.log("info", "now");
    }
    expect(readFileSync(path, "utf8").match(/(?<="ts":")[^.]+/g)).toEqual(times);
  } finally {
    vi.useRealTimers();
  }
});

test("logs hold neither control characters nor passwords, and their JSON keeps its meaning", async () => {
  const text = "a\u009b\u202e\u007f\u2028\u{e0001}\u001b\né";
  const [json, console, audit] = ["json", "console", "audit"].map((name) => join(directory, name));
  for (const [format, path] of Object.entries({ json, console })) {
    const logger = createNodeLogger({ level: "info", format, outputs: [path], rotation: undefined });
    logger.log("info", text, { text, urls: ["https://u:Xyzzy@h:1"], error: new Error("GET s3://k:Xyzzy/x@b") });
  }
  const lines = new LineWriter(audit);
  lines.write(`${JSON.stringify({ text })}\n`);
  await lines.close();
  for (const path of [json, console, audit]) expect(readFileSync(path, "utf8")).toMatch(/^(?!.*Xyzzy)[\t -~é]+\n$/);
  for (const path of [json, audit]) expect(JSON.parse(readFileSync(path, "utf8")).text).toBe(text);
});
