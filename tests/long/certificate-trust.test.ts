/** Every program trusts a CA file that holds only an intermediate, and picks up rotated client certificates. */

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { promisify } from "node:util";
import { EtcdClient } from "@etcd-ts/client";
import { loadCertificateIssuer } from "@etcd-ts/server/internal";
import { afterAll, beforeAll, expect, test } from "vitest";
import { shown } from "../../harness/certificates/authority.js";
import { Member } from "../../harness/member.js";
import { freePorts } from "../../harness/ports.js";
import { ProgramBeside } from "../../harness/programs/program-beside.js";
import { repository } from "../../harness/repository.js";

const { issueCertificate } = await loadCertificateIssuer();
const directory = mkdtempSync(join(tmpdir(), "etcd-trust-"));
const [ca, cert, key] = ["ca.crt", "client.crt", "client.key"].map((name) => join(directory, name)) as [
  string,
  string,
  string,
];
const closers: (() => unknown)[] = [];
const valid = { notBeforeMs: Date.now() - 3_600_000, notAfterMs: Date.now() + 3_600_000, keyUsages: [], roles: [] };
const asAuthority = { ...valid, hosts: [], isAuthority: true, issuer: { commonName: "root" } };
const root = issueCertificate({ ...asAuthority, subject: { commonName: "root" } });
const intermediate = issueCertificate({ ...asAuthority, subject: { commonName: "intermediate" } }, root.sign);

function issue(name: string, subject: object, host: string) {
  const request = {
    ...valid,
    issuer: { commonName: "intermediate" },
    subject,
    hosts: ["127.0.0.1", host],
    isAuthority: false,
  };
  const issued = issueCertificate(request, intermediate.sign);
  const files = { certificate: join(directory, `${name}.crt`), key: join(directory, `${name}.key`) };
  writeFileSync(files.certificate, issued.certificate);
  writeFileSync(files.key, issued.key);
  return files;
}

const own = issue("member", { commonName: "root" }, "new.test");
let members: Member[];
let endpoint: string;

/** The first member has a client port for TLS that admits certificates for `host`. */
const admitting = (host: string) => [
  process.execPath,
  join(repository, "bin/etcd"),
  `--client-cert-allowed-hostname=${host}`,
];

beforeAll(async () => {
  writeFileSync(ca, intermediate.certificate);
  const [secure, ...ports] = await freePorts(5);
  endpoint = `https://127.0.0.1:${secure}`;
  const peerUrl = (i: number) => `https://127.0.0.1:${ports[2 + i]}`;
  const start = (i: number) =>
    Member.start({
      name: `m${i}`,
      command: admitting("old.test"),
      clientPort: ports[i]!,
      flags: [
        `--listen-client-urls=http://127.0.0.1:${ports[i]}${i === 0 ? `,${endpoint}` : ""}`,
        ...[`--listen-peer-urls=${peerUrl(i)}`, `--initial-advertise-peer-urls=${peerUrl(i)}`],
        `--initial-cluster=m0=${peerUrl(0)},m1=${peerUrl(1)}`,
        "--client-cert-auth",
        ...["--", "--peer-"].flatMap((to) => [
          `${to}cert-file=${own.certificate}`,
          `${to}key-file=${own.key}`,
          `${to}trusted-ca-file=${ca}`,
        ]),
      ],
    });
  members = await Promise.all([start(0), start(1)]);
});

afterAll(async () => {
  for (const close of closers) await close();
  await Promise.all(members.map((member) => member.close()));
  rmSync(directory, { recursive: true, force: true });
});

function clientOf(options: ConstructorParameters<typeof EtcdClient>[0]) {
  const client = new EtcdClient({ timeoutMs: 60_000, ...options });
  closers.push(() => client.close());
  return client;
}

const etcdctl = (...args: string[]) => [join(repository, "bin/etcdctl"), `--endpoints=${endpoint}`, ...args];

test("etcdctl watch, the gRPC proxy and the SDK reconnect with a rotated certificate", async () => {
  issue("client", { organization: "clients" }, "old.test");
  const files = [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`];
  const sdk = clientOf({ endpoints: [endpoint], tls: { caFile: ca, certFile: cert, keyFile: key } });
  const [port] = await freePorts(1);
  const proxyArgs = ["grpc-proxy", "start", `--endpoints=${endpoint}`, `--listen-addr=127.0.0.1:${port}`, ...files];
  const proxy = await ProgramBeside.start(proxyArgs, "started gRPC proxy");
  const watch = spawn(process.execPath, etcdctl(...files, "--dial-timeout=60s", "watch", "k", "--rev=1"));
  closers.push(
    () => proxy.close(),
    () => watch.kill(),
  );
  let watched = "";
  watch.stdout.on("data", (chunk) => (watched += chunk));
  const proxied = clientOf({ endpoints: [`127.0.0.1:${port}`] });
  const expectAllWork = async (value: string) => {
    await expect.poll(() => sdk.kv.put("k", value), { timeout: 60_000 }).toBeDefined();
    await expect
      .poll(async () => Buffer.from((await proxied.kv.get("k")).kvs[0]!.value).toString(), { timeout: 60_000 })
      .toBe(value);
    await expect.poll(() => watched, { timeout: 60_000 }).toContain(value);
  };
  await expectAllWork("before");
  await members[0]!.stop({ force: true });
  issue("client", { organization: "clients" }, "new.test");
  await members[0]!.boot(admitting("new.test"));
  await expectAllWork("after");
});

test("a client cannot renegotiate, which would let it present another certificate", async () => {
  const { port } = new URL(endpoint);
  const socket = connect({
    host: "127.0.0.1",
    port: Number(port),
    maxVersion: "TLSv1.2",
    ca: intermediate.certificate,
    allowPartialTrustChain: true,
    ...shown(own),
  });
  await once(socket, "secureConnect");
  const outcome = await new Promise((resolve) => socket.resume().on("error", resolve).renegotiate({}, resolve));
  socket.destroy();
  expect(String(outcome)).toMatch(/no renegotiation/);
});

test("without a CA flag the system's store counts, and the common name is the user", async () => {
  const plain = clientOf({ endpoints: [members[0]!.endpoint] });
  await plain.auth.userAdd("root", undefined);
  await plain.auth.userGrantRole("root", "root");
  await plain.auth.enable();
  const args = etcdctl(
    `--cert=${own.certificate}`,
    `--key=${own.key}`,
    "--command-timeout=60s",
    "--dial-timeout=60s",
    "user",
    "list",
  );
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: { SSL_CERT_FILE: ca } });
  expect(stdout).toBe("root\n");
});
