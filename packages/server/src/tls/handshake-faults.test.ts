import { once } from "node:events";
import { type AddressInfo, connect } from "node:net";
import { connect as connectTls, createServer, type TlsOptions } from "node:tls";
import { expect, test } from "vitest";
import { issueCertificate } from "../platform/security/issue-certificate.js";
import { handshakeFault } from "./handshake-faults.js";

/** What a server says of a client that does this. */
async function faultOf(options: TlsOptions, knock: (port: number) => void): Promise<string> {
  const { certificate, key } = issueCertificate({
    issuer: { organization: "etcd" },
    subject: { organization: "etcd" },
    notBeforeMs: Date.now() - 1000,
    notAfterMs: Date.now() + 60_000,
    hosts: ["localhost"],
    isAuthority: false,
    keyUsages: ["digitalSignature"],
    roles: ["server"],
  });
  const server = createServer({ cert: certificate, key, ...options });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  knock((server.address() as AddressInfo).port);
  const [error] = (await once(server, "tlsClientError")) as [Error];
  server.close();
  return handshakeFault(error);
}

test("a client that speaks no TLS", async () => {
  const fault = await faultOf({}, (port) => void connect(port, "127.0.0.1").end("GET / HTTP/1.1\r\n\r\n"));
  expect(fault).toBe("tls: first record does not look like a TLS handshake");
});

test("a client that does not know our authority", async () => {
  const fault = await faultOf({}, (port) => {
    connectTls({ port, host: "127.0.0.1", servername: "localhost" }).on("error", () => {});
  });
  expect(fault).toMatch(/^(remote error: tls: (unknown certificate authority|bad certificate)|EOF)$/);
});

test("a client that is too old", async () => {
  const fault = await faultOf({ minVersion: "TLSv1.3" }, (port) => {
    connectTls({ port, host: "127.0.0.1", maxVersion: "TLSv1.2" }).on("error", () => {});
  });
  expect(fault).toBe("tls: client offered only unsupported versions");
});

test("what has no name of its own keeps OpenSSL's", () => {
  expect(handshakeFault(new Error("something else"))).toBe("something else");
});
