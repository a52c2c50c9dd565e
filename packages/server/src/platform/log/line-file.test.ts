import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { LineFile } from "./line-file.js";
import { tidyRotatedFiles } from "./rotated-files.js";

const rotation = { megabytesMax: 1, daysMax: 0, backupsMax: 2, localTime: false, compress: false };
let directory: string;
let path: string;

beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), "etcd-log-"));
  path = join(directory, "etcd.log");
});

afterEach(() => fs.rmSync(directory, { recursive: true, force: true }));

const names = () => fs.readdirSync(directory).sort();

function open(settings?: typeof rotation) {
  const file = new LineFile(path, settings);
  onTestFinished(() => file.close());
  return (text: string) => file.write(Buffer.from(text));
}

test("a full file is renamed, and only the newest are kept", async () => {
  const write = open(rotation);
  for (let n = 0; n < 12; n++) write(`${"x".repeat(399_999)}\n`);
  await vi.waitFor(() => expect(names()).toHaveLength(3), 120_000);
  expect(names()[0]).toMatch(/^etcd-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}\.log$/);
  for (const name of names()) expect(fs.statSync(join(directory, name)).size).toBe(800_000);
});

test.each([undefined, rotation])("the first file is its owner's alone, with the rotation %j", (settings) => {
  open(settings)("a\n");
  expect(fs.statSync(path).mode & 0o777).toBe(0o600);
});

test("the new file and the compressed one have the mode of the old", async () => {
  fs.writeFileSync(path, "a".repeat(2_500_000));
  fs.chmodSync(path, 0o640);
  open({ ...rotation, compress: true })("b\n");
  await vi.waitFor(() => expect(names()).toEqual([expect.stringMatching(/\.log\.gz$/), "etcd.log"]), 120_000);
  expect(gunzipSync(fs.readFileSync(join(directory, names()[0] ?? "")))).toHaveLength(2_500_000);
  for (const name of names()) expect(fs.statSync(join(directory, name)).mode & 0o777).toBe(0o640);
});

test("only a rotation makes a missing directory", () => {
  path = join(directory, "a/b/etcd.log");
  expect(() => open()("one\n")).toThrow("ENOENT");
  open(rotation)("two\n");
  expect(fs.readFileSync(path, "utf8")).toBe("two\n");
});

test.each([
  ["removed", () => fs.rmSync(path)],
  ["renamed", () => fs.renameSync(path, `${path}.1`)],
  ["truncated", () => fs.truncateSync(path)],
])("a file that was %s begins again", (_, change) => {
  const write = open();
  write("one\n");
  change();
  write("two\n");
  expect(fs.readFileSync(path, "utf8")).toBe("two\n");
});

test("files that only look like old logs are kept, and a negative limit is none", () => {
  const old = "etcd-2001-01-01T00-00-00.000";
  const others = [`${old}.audit`, `${old}.log.keep`];
  for (const name of [...others, `${old}.log`, `${old}.log.gz`]) fs.writeFileSync(join(directory, name), "");
  Array.from(tidyRotatedFiles(path, { ...rotation, daysMax: -1, backupsMax: -1 }));
  expect(names()).toHaveLength(4);
  Array.from(tidyRotatedFiles(path, { ...rotation, daysMax: 1 }));
  expect(names()).toEqual(others);
});
