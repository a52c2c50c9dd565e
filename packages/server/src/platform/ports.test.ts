import { linkSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { bindUrl } from "./ports.js";

let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), "etcd-ports-"));
});

afterEach(() => rmSync(directory, { recursive: true }));

const bind = (name: string) => bindUrl({ scheme: "unix", host: join(directory, name), port: "" });

test("a socket file is replaced only when nobody listens on it", async () => {
  const first = await bind("first");
  // The second name outlasts the listener, as the file of a killed process does.
  linkSync(join(directory, "first"), join(directory, "left"));
  await expect(bind("left")).rejects.toMatchObject({ code: "EADDRINUSE" });
  await first.close();
  expect(statSync(join(directory, "left")).isSocket()).toBe(true);
  await (await bind("left")).close();
});

test("a file that is no socket is kept", async () => {
  writeFileSync(join(directory, "file"), "data");
  await expect(bind("file")).rejects.toMatchObject({ code: "EADDRINUSE" });
  expect(readFileSync(join(directory, "file"), "utf8")).toBe("data");
});
