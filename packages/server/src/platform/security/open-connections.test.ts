import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer as createHttpsServer } from "node:https";
import { tmpdir } from "node:os";
import { connect, createServer } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { derRevocationList } from "../../../../../harness/certificates/der.js";
import { createNetwork } from "../network/peer-http.js";
import { issuePortableCertificate } from "./issue-certificate.js";
import { OpenConnections } from "./open-connections.js";
import { peerTls, serverTls, tlsGuard } from "./tls.js";

function issue(commonName, issuer = undefined) {
  const times = { notBeforeMs: Date.now() - 60_000, notAfterMs: Date.now() + 3_600_000 };
  const use = issuer
    ? { isAuthority: false, keyUsages: [], roles: ["client", "server"] }
    : { isAuthority: true, keyUsages: ["keyCertSign"], roles: [] };
  return issuePortableCertificate({ subject: { commonName }, hosts: ["127.0.0.1"], ...times, ...use }, issuer);
}

test.each(["client", "peer"])("the %s port closes the connections of a revoked certificate only", async (endpoint) => {
  vi.useFakeTimers({ toFake: ["Date", "performance"] });
  const add = vi.spyOn(OpenConnections.prototype, "add");
  const directory = mkdtempSync(`${tmpdir()}/etcd-crl-`);
  onTestFinished(() => {
    vi.useRealTimers();
    add.mockRestore();
    rmSync(directory, { recursive: true });
  });
  const write = (name, content) => {
    writeFileSync(`${directory}/${name}`, content);
    return `${directory}/${name}`;
  };
  const authority = issue("ca");
  const own = issue("member", authority);
  const files = {
    ...{ certFile: write("crt", own.certificate), keyFile: write("key", own.key) },
    ...{ trustedCaFile: write("ca", authority.certificate), allowedCommonNames: [], allowedHostnames: [] },
    crlFile: write("crl", derRevocationList(1, Uint8Array.of(1))),
  };
  const log = vi.fn();
  const guard = tlsGuard(files, { logger: { log } }, { endpoint, checksAddress: false });
  const server = createServer(serverTls(files, { cipherSuites: [], tlsMinVersion: "TLS1.2" })());
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const sockets = [];
  for (const name of ["thief", "shop"]) {
    const { certificate: cert, key } = issue(name, authority);
    const checks = { ca: readFileSync(files.trustedCaFile), checkServerIdentity: () => undefined };
    const client = connect({ ...checks, host: "127.0.0.1", port: server.address().port, cert, key });
    client.on("error", () => {});
    onTestFinished(() => void client.destroy());
    const [socket] = await once(server, "secureConnection");
    expect([guard.refuses(socket), await guard.admits(socket)]).toEqual([undefined, true]);
    sockets.push(socket);
  }
  const closedAfter = (change) => {
    change();
    vi.advanceTimersByTime(2000);
    add.mock.contexts[0].check();
    return sockets.map(({ destroyed }) => destroyed);
  };
  const serial = Buffer.from(sockets[0].getPeerCertificate().serialNumber, "hex");

  expect(closedAfter(() => write("crl", "half a list"))).toEqual([false, false]);
  expect(closedAfter(() => rmSync(files.crlFile))).toEqual([false, false]);
  write("ca", issue("another ca").certificate);
  vi.setSystemTime(Date.now() + 7_200_000);
  expect(closedAfter(() => write("crl", derRevocationList(1, Uint8Array.of(2))))).toEqual([false, false]);
  expect(closedAfter(() => write("crl", derRevocationList(1, serial)))).toEqual([true, false]);
  expect(log.mock.calls).toMatchObject([
    ["warn", `closed connection on ${endpoint} endpoint`, { error: expect.stringMatching(/serial \w+ revoked/) }],
  ]);
});

test("a member closes its connections to a revoked peer, and sends it nothing more", async () => {
  const add = vi.spyOn(OpenConnections.prototype, "add");
  const directory = mkdtempSync(`${tmpdir()}/etcd-crl-`);
  const write = (name, content) => {
    writeFileSync(`${directory}/${name}`, content);
    return `${directory}/${name}`;
  };
  const authority = issue("ca");
  const [own, thief] = [issue("member", authority), issue("thief", authority)];
  const files = {
    ...{ certFile: write("crt", own.certificate), keyFile: write("key", own.key), clientCertFile: "" },
    ...{ trustedCaFile: write("ca", authority.certificate), allowedCommonNames: [], allowedHostnames: [] },
    crlFile: write("crl", "half a list"),
  };
  const paths = [];
  const server = createHttpsServer({ cert: thief.certificate, key: thief.key }, (request, response) => {
    paths.push(request.url);
    if (request.method === "GET") response.flushHeaders();
    else response.end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => {
    server.close().closeAllConnections();
    add.mockRestore();
    rmSync(directory, { recursive: true });
  });
  const network = createNetwork(peerTls({ peerTls: files, cipherSuites: [], tlsMinVersion: "TLS1.2" }, {}));
  const request = (path) => ({
    url: `https://127.0.0.1:${server.address().port}${path}`,
    headers: {},
    timeoutMs: 60_000,
  });
  const post = (path) => network.post({ ...request(path), method: "POST", responseBytesMax: 100 });
  const open = (path) => network.openStream({ ...request(path), method: "GET" });
  await post("/before");
  const stream = await open("/stream");
  const ended = new Promise((resolve) => stream.start(() => {}, resolve));

  write("crl", derRevocationList(1, Buffer.from(thief.serial, "hex")));
  add.mock.contexts[0].check();
  await ended;
  await expect(post("/after")).rejects.toThrow(/serial \w+ revoked/);
  await expect(open("/after")).rejects.toThrow(/serial \w+ revoked/);
  expect(paths).toEqual(["/before", "/stream"]);
});
