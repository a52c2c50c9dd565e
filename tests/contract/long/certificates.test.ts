/** Each certificate layout gets Go's verdict, reason and alert. Runs on our programs, and on Go's among the foreign tests. */

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer as createHttpsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createServer, type TLSSocket } from "node:tls";
import { connect } from "@etcd-ts/client";
import { clientTlsSource, type DialTls, dial, presentedChain } from "@etcd-ts/grpc";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import {
  certificateLayouts,
  commonNameLayout,
  type Layout,
  numberedLayouts,
  refusedLayouts,
} from "../../../harness/certificates/certificate-layouts.js";
import {
  alertFor,
  goClientVerdict,
  presentingServer,
  VerifyingMember,
} from "../../../harness/certificates/certificate-matrix.js";
import { getText } from "../../../packages/ctl/src/member-http.js";
import { forwarding } from "../../../packages/proxy/src/console/forward.js";
import { memberRequests } from "../../../packages/proxy/src/console/member-request.js";
import { ask } from "../../../packages/server/src/http/testing/fake-exchange.js";
import { createNetwork } from "../../../packages/server/src/platform/network/peer-http.js";

const root = new URL("../../..", import.meta.url).pathname;
const isGo = process.env["CONTRACT_SUBJECT"] === "go";
const directory = mkdtempSync(join(tmpdir(), "etcd-certificates-"));
const layouts = certificateLayouts();
const numbered = numberedLayouts();
const command = isGo ? [join(root, "tests/interop/bin/etcd")] : [process.execPath, join(root, "bin/etcd")];
let member: VerifyingMember;

beforeAll(async () => {
  member = await VerifyingMember.start(command, [...layouts, numbered.first], directory);
});

afterAll(async () => {
  await member?.close();
  rmSync(directory, { recursive: true, force: true });
});

const beginning = (text: string | undefined, expected: string | undefined) => text?.slice(0, expected?.length);

test.each([
  ["client", "TLSv1.3"],
  ["peer", "TLSv1.2"],
] as const)("clients' certificates on the %s port over %s", async (endpoint, version) => {
  for (const layout of layouts) {
    const { reason, alert } = await member.present(layout, endpoint, version);
    expect
      .soft([layout.name, beginning(reason, layout.asClient), alert])
      .toEqual([layout.name, layout.asClient, alertFor(layout.asClient)]);
  }
  expect(await member.present(undefined, endpoint, version)).toEqual({
    reason: "tls: client didn't provide a certificate",
    alert: version === "TLSv1.3" ? "certificate required" : "handshake failure",
  });
});

const serialsIn = (pem: string) =>
  pem.split(/(?=-----BEGIN)/).map((block) => new X509Certificate(block).serialNumber.padStart(18, "0"));

test.each(["client", "peer", "proxy"] as const)(
  "on the %s port a revocation hits who sends the certificate",
  async (endpoint) => {
    onTestFinished(() => member.revoke());
    for (const layout of layouts.filter(({ asClient }) => asClient === undefined)) {
      const sent = serialsIn(layout.cert);
      const unsent = serialsIn(layout.ca).filter((serial) => !sent.includes(serial));
      for (const revoked of [unsent, ...sent.map((serial) => [serial])]) {
        member.revoke("01", ...revoked);
        const name = `${layout.name}; revoked at ${sent.indexOf(revoked[0] ?? "")}`;
        expect.soft(await member.admits(layout, endpoint), name).toBe(revoked === unsent);
      }
    }
    // 0x1000 is the number of the first client and of the intermediate.
    member.revoke("1000");
    const { first, second, secondWithChain } = numbered;
    const admitted = [];
    for (const layout of [first, second, secondWithChain, second]) admitted.push(await member.admits(layout, endpoint));
    expect(admitted).toEqual([false, true, false, true]);
  },
);

/** Through the function that all our programs connect with. A refused server must get no byte of a request. */
async function ourClientVerdict(layout: Layout, settings = {}) {
  const { server, port } = await presentingServer(layout);
  const socket = dial(
    { host: "localhost", port },
    clientTlsSource({ ca: layout.ca, requireSubjectAltName: true, ...settings })(),
  );
  let received = "";
  let reason: string | undefined;
  server.on("secureConnection", (accepted) => accepted.on("data", (chunk) => (received += chunk)));
  socket.on("error", ({ message }) => (reason = message.replace("x509: ", "")));
  await new Promise((resolve) => socket.end("secret").resume().on("close", resolve));
  await new Promise((resolve) => server.close(resolve));
  expect.soft([layout.name, received]).toEqual([layout.name, reason === undefined ? "secret" : ""]);
  return reason;
}

test("servers' certificates", async () => {
  const etcdctl = join(root, "tests/interop/bin/etcdctl");
  for (const layout of layouts) {
    const reason = await (isGo ? goClientVerdict(etcdctl, layout, directory) : ourClientVerdict(layout));
    expect.soft([layout.name, beginning(reason, layout.asServer)]).toEqual([layout.name, layout.asServer]);
  }
});

test.skipIf(isGo)("a refused server gets an alert at the next attempt, and is served once it is trusted", async () => {
  const [good, other] = layouts as [Layout, Layout];
  const { server, port } = await presentingServer(good);
  const attempt = ({ ca }: Layout) => dial({ host: "localhost", port }, clientTlsSource({ ca })());
  const refusal = async () => {
    const [[error]] = await Promise.all([once(server, "tlsClientError"), once(attempt(other), "error")]);
    return error.message;
  };
  await refusal();
  expect(await refusal()).toMatch(/alert bad certificate/);
  server.on("secureConnection", (accepted) => accepted.pipe(accepted));
  expect(String(await attempt(good).end("echo").toArray())).toBe("echo");
  await refusal();
  await new Promise((resolve) => server.close(resolve));
  await expect(attempt(good).toArray()).rejects.toMatchObject({ code: "ECONNREFUSED" });
});

const rootsOf = (ca: string) =>
  ca
    .split(/(?=-----BEGIN)/)
    .filter((pem) => new X509Certificate(pem).subject === new X509Certificate(pem).issuer)
    .join("");

/** Whether the server answers our client. */
async function answers(port: number, tls: DialTls): Promise<boolean> {
  const socket = dial({ host: "127.0.0.1", port }, { ...tls, rejectUnauthorized: false });
  socket.write("GET /version HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n");
  return (await socket.toArray().catch(() => [])).length > 0;
}

test.each(["client", "peer", "proxy"] as const)(
  "on the %s port our client is not refused for the number of an authority in its CA file",
  async (endpoint) => {
    onTestFinished(() => member.revoke());
    member.revoke("1000");
    const admitted = [];
    for (const { ca, cert, key } of [numbered.second, numbered.second, numbered.first]) {
      admitted.push(await answers(member.port(endpoint), clientTlsSource({ ca, cert, key })()));
    }
    expect(admitted).toEqual([true, true, false]);
  },
);

test.each(["TLSv1.2", "TLSv1.3"] as const)(
  "a server that lacks the intermediate gets it from our client's CA file after one refusal, over %s",
  async (maxVersion) => {
    const { ca, cert, key } = numbered.second;
    const server = createServer({ ca: rootsOf(ca), cert, key, maxVersion, requestCert: true }, (socket) => {
      socket.on("error", () => socket.destroy()).once("data", () => socket.end("hello"));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    const attempt = () => answers((server.address() as AddressInfo).port, clientTlsSource({ ca, cert, key })());
    expect([await attempt(), await attempt(), await attempt()]).toEqual([false, true, true]);
  },
);

const singleRequests = {
  etcdctl: (url, tls) => getText(new URL(url), { tls: { ...tls, insecureSkipVerify: true }, timeoutMs: 60_000 }),
  "a member": async (url, tls) => {
    const client = clientTlsSource({ ...tls, insecureSkipVerify: true });
    const request = { url, method: "GET", headers: {}, timeoutMs: 60_000, responseBytesMax: 100 } as const;
    return Buffer.from((await createNetwork({ client } as never).post(request)).body).toString();
  },
};

test.each(Object.entries(singleRequests))(
  "the first HTTP request of %s reaches a server that lacks the intermediate",
  async (_, get) => {
    const { ca, cert, key } = numbered.second;
    const server = createHttpsServer({ ca: rootsOf(ca), cert, key, requestCert: true }, (_, response) => {
      response.setHeader("connection", "close").end("hello");
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => void server.close());
    expect(await get(`https://127.0.0.1:${(server.address() as AddressInfo).port}/`, { ca, cert, key })).toBe("hello");
  },
);

/** Each has an address of its own, because a process remembers which chain an address takes. */
const singlePosts = {
  "127.0.0.1": async (url: URL, tls) => {
    const network = createNetwork({ client: clientTlsSource(tls) } as never);
    const request = { url: url.href, method: "POST", headers: {}, timeoutMs: 60_000, responseBytesMax: 1000 } as const;
    return (await network.post({ ...request, body: Buffer.from('{"key":"YQ=="}') })).status;
  },
  localhost: async (url: URL, tls) => {
    const monitor = { endpoint: url, failed: () => {}, onSwitch: () => () => {} };
    const handler = forwarding({ monitor, send: memberRequests(tls), onFailure: () => {} });
    return (await ask(handler as never, url.pathname, { method: "POST", body: '{"key":"YQ=="}' })).status;
  },
};

test.skipIf(isGo)(
  "the first POST of a peer and of the console reaches a member that lacks the intermediate",
  async () => {
    const { ca, cert, key } = numbered.second;
    const layout = { ...numbered.second, ca: rootsOf(ca) };
    const own = await VerifyingMember.start(command, [layout], mkdtempSync(`${directory}/`));
    onTestFinished(() => own.close());
    for (const [host, post] of Object.entries(singlePosts)) {
      const url = new URL(`https://${host}:${own.port("client")}/v3/kv/range`);
      await expect.soft(post(url, { ca, cert, key, insecureSkipVerify: true })).resolves.toBe(200);
    }
  },
);

test("the SDK's first call reaches a member that lacks the intermediate", async () => {
  const { ca, cert, key } = numbered.second;
  const own = await VerifyingMember.start(
    command,
    [{ ...numbered.second, ca: rootsOf(ca) }],
    mkdtempSync(`${directory}/`),
  );
  onTestFinished(() => own.close());
  const etcd = await connect(`https://127.0.0.1:${own.port("client")}`, {
    tls: { ca, cert, key, insecureSkipVerify: true },
  });
  onTestFinished(() => etcd.close());
  await expect(etcd.client.kv.put("k", "v")).resolves.toBeDefined();
});

test.skipIf(isGo)("a verified chain lists every intermediate for the revocation check, in any order", async () => {
  const layout = layouts.find(({ name }) => name.endsWith("from the root down")) as Layout;
  const { server, port } = await presentingServer(layout);
  const socket = dial({ host: "localhost", port }, clientTlsSource({ ca: layout.ca })());
  await once(socket, "secureConnect");
  expect(presentedChain(socket as TLSSocket)).toHaveLength(4);
  socket.destroy();
  server.close();
});

test.skipIf(isGo)("malformed and weak chains are refused", async () => {
  for (const layout of refusedLayouts()) expect.soft(await ourClientVerdict(layout), layout.name).toBeDefined();
});

test.skipIf(isGo)("name constraints bind a common name that stands for the host", async () => {
  const settings = { requireSubjectAltName: false, serverName: "db.a.example" };
  expect(await ourClientVerdict(commonNameLayout("db.a.example", "a.example"), settings)).toBeUndefined();
  expect(await ourClientVerdict(commonNameLayout("db.a.example", "b.example"), settings)).toMatch(/Common Name/);
});
