import { linkSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BoundPort } from "@etcd-ts/grpc";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { bindPorts, bindUrl } from "./ports.js";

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

test.each([
  ["::1", "2379", true],
  ["::1", "2381", false],
  ["127.0.0.1", "2379", false],
])("beside %s with port %s, whether 0.0.0.0:2379 is bound for IPv4 only is %s", async (host, port, ipv4Only) => {
  const bound = vi.spyOn(BoundPort, "bind").mockImplementation(async (address) => ({ address }));
  onTestFinished(() => bound.mockRestore());
  const listenClientUrls = [
    { scheme: "http", host: "0.0.0.0", port: "2379" },
    { scheme: "http", host, port },
  ];
  await bindPorts({ listenClientUrls, listenClientHttpUrls: [], listenMetricsUrls: [], listenPeerUrls: [] });
  expect(bound.mock.calls[0]).toMatchObject([{ host: "0.0.0.0" }, { ipv4Only }]);
});
