import { createHmac, randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { nodeClock } from "../platform/clock.js";
import { nodeDigest } from "../platform/encoding/digest.js";
import { ClusterSize } from "./cluster-size.js";
import { hex, hmacSha256, readToken, StatusExchange } from "./exchange.js";

const url = "http://peer:1";
const exchangeOf = (token, post) =>
  new StatusExchange(
    { clock: nodeClock, digest: nodeDigest, random: { bytes: randomBytes }, network: { post } },
    { token, clusterName: "name" },
    1000,
  );

/** Stands in for the network between a client and a server with this token. */
const serverOf =
  (token, status = { kind: "starting" }) =>
  ({ method, headers, body: sent }) =>
    new Promise((resolve) => {
      const respond = (code, fields, text) => resolve({ status: code, headers: fields, body: Buffer.from(text) });
      async function* body() {
        yield sent;
      }
      exchangeOf(token).serve({ method, headers, body, respond }, () => status);
    });

test.each([0, 16, 64, 65])("the HMAC is Node's with a key of %i bytes", (length) => {
  const [key, message] = [randomBytes(length), randomBytes(100)];
  expect(hex(hmacSha256(nodeDigest, key, message))).toBe(createHmac("sha256", key).update(message).digest("hex"));
});

test("only a fresh and well-formed response under the same token counts", async () => {
  const contact = (post) => exchangeOf("ours", post).request(url);
  let recorded = {};
  const recording = async (request) => {
    expect(JSON.stringify(request.headers) + Buffer.from(request.body)).not.toContain("ours");
    recorded = await serverOf("ours")(request);
    return recorded;
  };
  expect(await contact(recording)).toEqual({ url, kind: "starting", clusterName: "name" });
  expect(await contact(async () => recorded)).toEqual({ url, kind: "silent", error: "its signature is wrong" });
  expect((await contact(serverOf("theirs"))).error).toBe("it has another join token");
  expect((await contact(serverOf("ours", { kind: "waiting", id: "0" }))).error).toBe("its response is malformed");
  expect(await contact(async () => ({ status: 404 }))).toEqual({ url, kind: "unmanaged" });
});

test("a connection to a host name is kept only while it leads to the right peer", async () => {
  const members = JSON.stringify([{ id: 1, peerURLs: [url] }]);
  const flags = { isQuarantined: false, isSubjectRemoved: false };
  const peer = { kind: "member", id: "1", clusterId: "a", name: "m", clusterSize: 1, members, ...flags };
  let [server, connection] = [serverOf("ours", peer), ""];
  const exchange = exchangeOf("ours", (request) => {
    connection = request.headers.connection ?? "kept";
    return server(request);
  });
  const connectionTo = async (next, target = url) => {
    server = next;
    await exchange.request(target);
    await exchange.request(target);
    return connection;
  };
  expect(await connectionTo(serverOf("ours", peer))).toBe("close");
  exchange.redials.keepPeersOf(0xan);
  expect(await connectionTo(serverOf("ours", peer))).toBe("kept");
  expect(await connectionTo(serverOf("ours", { ...peer, clusterId: "b" }))).toBe("close");
  expect(await connectionTo(serverOf("ours", { ...peer, id: "2" }))).toBe("close");
  expect(await connectionTo(serverOf("theirs"))).toBe("close");
  expect(await connectionTo(async () => ({ status: 404 }))).toBe("close");
  expect(await connectionTo(serverOf("theirs"), "http://10.0.0.1:1")).toBe("kept");
});

test("a missing or invalid token or size stops the start, and later the last valid size stays", async () => {
  const files = new Map([["short", "too short\n"]]);
  const disk = { readFile: async (path) => (files.has(path) ? Buffer.from(files.get(path)) : undefined) };
  const open = () => ClusterSize.open({ disk, logger: { log: () => {} } }, { kind: "file", path: "size" });
  await expect(readToken(disk, "missing")).rejects.toThrow("does not exist");
  await expect(readToken(disk, "short")).rejects.toThrow("at least 16 characters");
  await expect(open()).rejects.toThrow("does not exist");
  files.set("size", "3\n");
  const size = await open();
  for (const text of ["", "0", "10", "-1", "1 2", "2.5"]) {
    files.set("size", text);
    await expect(open()).rejects.toThrow("one number from 1 to 9");
    await size.refresh();
    expect(size.value).toBe(3);
  }
});

test("the token and the size are read from files that Windows PowerShell has written", async () => {
  const disk = { readFile: async (text) => Buffer.from(`\ufeff${text}\r\n`, "utf16le") };
  expect(await readToken(disk, "a token of some length")).toBe("a token of some length");
  expect((await ClusterSize.open({ disk }, { kind: "file", path: "3" })).value).toBe(3);
});
