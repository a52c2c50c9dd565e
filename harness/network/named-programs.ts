/**
 * Each program with names in place of addresses, for a resolv.conf with `search svc.test` and `ndots:5`. The name
 * `m.prod.test.` is one member, and without its dot it is another.
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { Authority } from "../certificates/authority.js";
import { Member } from "../member.js";
import { ProgramBeside } from "../programs/program-beside.js";
import { repository } from "../repository.js";
import type { MockDns } from "./mock-dns.js";

interface World {
  readonly dns: MockDns;
  readonly command: readonly string[];
}

const [prod, other, front] = ["127.0.0.31", "127.0.0.32", "127.0.0.33"];
const [clientPort, peerPort, securePort, frontPort] = [32379, 32380, 32381, 32382];
const endpoint = `m.prod.test.:${clientPort}`;
const members: Member[] = [];
let directory = "";

const node = async (...args: string[]): Promise<string> =>
  (await promisify(execFile)(process.execPath, args, { cwd: repository })).stdout;
const etcdctl = (...args: string[]): Promise<string> =>
  node("bin/etcdctl", "--dial-timeout=30s", "--command-timeout=30s", ...args);
const expectProd = async (...flags: string[]): Promise<void> =>
  assert.equal(await etcdctl(...flags, "get", "who", "--print-value-only"), "prod\n");

async function start({ dns, command }: World): Promise<void> {
  // A lookup that takes a moment is the only thing that a starting program waits for.
  dns.names.set("m.prod.test", { addresses: [prod], delayMs: 20 });
  dns.names.set("m.prod.test.svc.test", { addresses: [other] });
  dns.names.set("front.svc.test", { addresses: [front], delayMs: 20 });
  const service = (name: string, port: number): unknown =>
    dns.names.set(`_etcd-${name}._tcp.prod.test`, { services: [{ target: "m.prod.test", port }], delayMs: 20 });
  service("server", peerPort);
  service("client", clientPort);
  service("client-ssl-tls", securePort);
  directory = mkdtempSync(join(tmpdir(), "etcd-named-"));
  const own = new Authority(directory, "ca").sign("m", ["m.prod.test", "prod.test"]);
  const flags = [
    ...["--initial-cluster=", "--discovery-srv=prod.test", `--advertise-client-urls=http://${endpoint}`],
    `--initial-advertise-peer-urls=http://m.prod.test.:${peerPort}`,
    `--listen-client-urls=http://${prod}:${clientPort},https://${prod}:${securePort}`,
    ...[`--cert-file=${own.certificate}`, `--key-file=${own.key}`],
  ];
  members.push(await Member.start({ name: "other", command, host: other, clientPort, peerPort }));
  members.push(await Member.start({ name: "prod", command, host: prod, clientPort, peerPort, flags }));
  await etcdctl(`--endpoints=${prod}:${clientPort}`, "put", "who", "prod");
  assert.equal(await etcdctl(`--endpoints=m.prod.test:${clientPort}`, "get", "who"), "");
}

const discoveries = (caFlag: string): string[][] => [
  [`--endpoints=${endpoint}`],
  ["--discovery-srv=prod.test", "--insecure-discovery"],
  ["--discovery-srv=prod.test.", "--discovery-srv-name=tls", `${caFlag}=${join(directory, "ca.crt")}`],
];

async function through(args: readonly string[], ready: string, check: () => Promise<void>): Promise<void> {
  const program = await ProgramBeside.start([...args, `--listen-addr=front:${frontPort}`], ready);
  await check().finally(() => program.close());
}

export const programChecks: readonly (readonly [string, (world: World) => Promise<void>])[] = [
  ["a member finds itself in SRV records by an absolute name", start],
  [
    "etcdctl takes absolute endpoints, SRV targets and TLS server names",
    async () => {
      for (const flags of discoveries("--cacert")) await expectProd(...flags, "--insecure-discovery=true");
      const ca = `--cacert=${join(directory, "ca.crt")}`;
      await expectProd(`--endpoints=https://m.prod.test.:${securePort}`, ca);
      await expectProd("--discovery-srv=prod.test.", "--discovery-srv-name=tls", "--insecure-discovery=false", ca);
    },
  ],
  [
    "etcdctl's commands that find the members themselves",
    async () => {
      for (const command of [
        "endpoint health --cluster",
        "endpoint status --cluster",
        "top --cluster --duration=1ms",
      ]) {
        assert.match(await etcdctl(`--endpoints=${endpoint}`, ...command.split(" ")), /m\.prod\.test\.:/);
      }
      const doctor = await etcdctl(`--endpoints=${endpoint}`, "doctor").catch(({ stdout }) => String(stdout));
      assert.match(doctor, /prod .* leader/);
      assert.match(await etcdctl(`--endpoints=${endpoint}`, "snapshot", "save", join(directory, "db")), /saved/);
    },
  ],
  [
    "the SDK",
    async () => {
      for (const options of ["{}", "{ timeoutMs: 0, waitForReady: true }"]) {
        const program = `import { EtcdClient } from "@etcd-ts/client";
          const { kvs } = await new EtcdClient({ endpoints: ["${endpoint}"], ...${options} }).kv.get("who");
          process.stdout.write(kvs[0].value);`;
        assert.equal(await node("--input-type=module", "-e", program), "prod");
      }
    },
  ],
  [
    "the gateway",
    async () => {
      for (const [i, flags] of discoveries("--trusted-ca-file").entries()) {
        const ca = `--cacert=${join(directory, "ca.crt")}`;
        const client = i < 2 ? [] : [ca, "--insecure-skip-tls-verify"];
        await through(["gateway", "start", ...flags], "ready to proxy", () =>
          expectProd(`--endpoints=front:${frontPort}`, ...client),
        );
      }
    },
  ],
  [
    "the gRPC proxy",
    async () => {
      for (const flags of discoveries("--cacert")) {
        await through(["grpc-proxy", "start", ...flags], "started gRPC proxy", () =>
          expectProd(`--endpoints=front:${frontPort}`),
        );
      }
    },
  ],
  [
    "the console",
    () =>
      through(["console", `--endpoints=http://${endpoint}`], "the console is ready", async () => {
        const body = JSON.stringify({ key: btoa("who") });
        const response = await fetch(`http://front:${frontPort}/v3/kv/range`, { method: "POST", body });
        assert.match(await response.text(), new RegExp(btoa("prod")));
      }),
  ],
  [
    "the members stop",
    async () => {
      await Promise.all(members.splice(0).map((member) => member.close()));
      rmSync(directory, { recursive: true });
    },
  ],
];
