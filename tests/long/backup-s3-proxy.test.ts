/** How `etcdctl` reaches S3: through a proxy, and at an endpoint from the AWS configuration file. */

import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { TLSSocket } from "node:tls";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { MockS3, s3Environment } from "../../harness/backups/mock-s3.js";
import { Subject } from "../../harness/backups/subject.js";
import { Authority } from "../../harness/certificates/authority.js";
import { repository } from "../../harness/repository.js";

const root = mkdtempSync(join(tmpdir(), "etcd-s3-proxy-"));
const authority = new Authority(root, "authority");
const files = authority.sign("s3", ["s3.example.test"]);
const tunnels = new Set();
let s3, s3Host, subject, proxyHost;

const page = '<!DOCTYPE html PUBLIC "-//W3C//DTD HTML 4.01//EN"><html><meta charset=utf-8><p>Error<hr></html>';
const isAllowed = (headers) => headers["proxy-authorization"] === `Basic ${btoa("app:secret")}`;

// As Squid does, it keeps connections open, and wants an absolute target and credentials in each request.
const proxy = createServer((incoming, response) => {
  const { url, method, headers } = incoming;
  if (!url.startsWith("http://")) return response.writeHead(400).end(page);
  if (!isAllowed(headers)) return response.writeHead(407).end(page);
  const [, kind, status] = /^http:\/\/(page|xml|empty)-(\d+)/.exec(url) ?? [];
  if (kind) return response.writeHead(Number(status)).end({ page, xml: "<html><p>Error</p></html>" }[kind]);
  const forwarded = request(url.replace("s3.example.test", s3Host), { method, headers }, (answer) =>
    answer.pipe(response.writeHead(answer.statusCode, { ...answer.headers, connection: "keep-alive" })),
  );
  incoming.pipe(forwarded);
});

// The proxy ends TLS in the place of the service, whose name nobody can resolve.
proxy.on("connect", ({ url, headers }, socket) => {
  if (!isAllowed(headers)) return socket.end("HTTP/1.1 407 No\r\n\r\n");
  if (url.startsWith("denied.")) return socket.end(`HTTP/1.1 403 No\r\nContent-Length: ${page.length}\r\n\r\n${page}`);
  tunnels.add(url);
  socket.write("HTTP/1.1 200 OK\r\n\r\n");
  const secure = new TLSSocket(socket, {
    isServer: true,
    cert: readFileSync(files.certificate),
    key: readFileSync(files.key),
  });
  pipeline(secure, connect(s3Host.split(":")[1], "127.0.0.1"), secure, () => {});
});

beforeAll(async () => {
  s3 = await MockS3.start();
  s3Host = s3.url("").split("http://")[1];
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  proxyHost = `127.0.0.1:${proxy.address().port}`;
  subject = await Subject.start("ours", join(root, "data"));
  // The SDK sends `Expect: 100-continue` with an upload of this size.
  for (let i = 0; i < 3; i++) await subject.client.kv.put(`key${i}`, randomBytes(1 << 20));
});

afterAll(async () => {
  await subject.stop();
  proxy.close();
  s3.close();
  rmSync(root, { recursive: true });
});

async function backUp(prefix, endpoint, variables) {
  writeFileSync(join(root, "config"), `[default]\nendpoint_url = ${endpoint}\n`);
  const env = {
    ...s3Environment,
    AWS_CONFIG_FILE: join(root, "config"),
    NODE_EXTRA_CA_CERTS: authority.certificate,
    ...variables,
  };
  const etcdctl = (...words) =>
    promisify(execFile)(process.execPath, [join(repository, "bin/etcdctl"), "backup", ...words], { env });
  await etcdctl(`s3://bucket/${prefix}`, "--retention=30d", `--endpoints=${subject.endpoint}`);
  await etcdctl("verify", `s3://bucket/${prefix}`);
  expect([...s3.objects].some(([key, { length }]) => key.startsWith(`${prefix}/`) && length > 3 << 20)).toBe(true);
}

test("HTTPS_PROXY tunnels to the configured endpoint, with the bucket in the path", async () => {
  await backUp("secure", "https://s3.example.test", { HTTPS_PROXY: `app:secret@${proxyHost}` });
  expect([...tunnels]).toEqual(["s3.example.test:443"]);
});

test("http_proxy gets the requests for an endpoint without TLS", async () => {
  await backUp("plain", "http://s3.example.test", { http_proxy: `http://app:secret@${proxyHost}` });
});

test.each([
  ["http://page-503", "503 Service Unavailable"],
  ["http://page-200", "200 OK"],
  ["http://xml-403", "403 Forbidden"],
  ["http://empty-404", "404 Not Found"],
  ["https://denied", "403 Forbidden"],
])("an error that is not from S3 shows its status: %s", async (host, status) => {
  const variables = { HTTP_PROXY: `app:secret@${proxyHost}`, HTTPS_PROXY: `app:secret@${proxyHost}` };
  const { stderr } = await backUp("none", `${host}.example.test`, variables).catch((error) => error);
  expect(stderr).toContain(`the response is not from S3: HTTP status ${status}`);
});

test("an exempt host needs no valid proxy", async () => {
  await backUp("direct", `http://${s3Host}`, { HTTP_PROXY: `socks5://${proxyHost}` });
});

test.each([
  ["http", "the proxy requires authentication"],
  ["socks5", "HTTPS_PROXY is not an http or https URL"],
])("the failure of a %s proxy is explained without its password", async (scheme, message) => {
  const variables = { HTTPS_PROXY: `${scheme}://app:wrong@${proxyHost}` };
  const { stderr } = await backUp("none", "https://s3.example.test", variables).catch((error) => error);
  expect(stderr).toContain(message);
  expect(stderr).not.toContain("wrong");
});
