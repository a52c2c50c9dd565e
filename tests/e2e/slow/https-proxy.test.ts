/** `HTTPS_PROXY` and `NO_PROXY`. 0.0.0.0 leads to this machine, but is not exempt as a loopback address is. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { Authority } from "../../../harness/certificates/authority.js";
import { Member } from "../../../harness/member.js";
import { type ConnectProxy, startConnectProxy } from "../../../harness/network/connect-proxy.js";
import { freePort } from "../../../harness/ports.js";
import { ProgramBeside } from "../../../harness/programs/program-beside.js";
import { shell } from "../../../harness/programs/shell.js";
import { repository } from "../../../harness/repository.js";

const directory = mkdtempSync(join(tmpdir(), "etcd-ts-https-proxy-"));
const authority = new Authority(directory, "ca");
let proxy: ConnectProxy;
let member: Member;
let learnerPort: number;
let variables: Record<string, string>;
let [plain, secure, peer] = ["", "", ""];

beforeAll(async () => {
  proxy = await startConnectProxy("app:Xy@z/zy");
  variables = { HTTPS_PROXY: `app:Xy%40z%2Fzy@${proxy.address}`, NO_PROXY: "", no_proxy: "" };
  const [clientPort, securePort, peerPort] = [await freePort(), await freePort(), await freePort()];
  [plain, secure, peer] = [`0.0.0.0:${clientPort}`, `etcd.test:${securePort}`, `0.0.0.0:${peerPort}`];
  const { certificate, key } = authority.sign("member", ["etcd.test"]);
  member = await Member.start({
    ...{ name: "one", command: [process.execPath, join(repository, "bin/etcd")], clientPort, peerPort },
    environment: variables,
    flags: [
      ...[`--listen-client-urls=http://127.0.0.1:${clientPort},https://127.0.0.1:${securePort}`],
      ...[`--advertise-client-urls=http://${plain}`, `--cert-file=${certificate}`, `--key-file=${key}`],
      ...[`--initial-advertise-peer-urls=https://${peer}`, `--initial-cluster=one=https://${peer}`],
      ...[`--listen-peer-urls=https://127.0.0.1:${peerPort}`, "--peer-auto-tls"],
    ],
  });
  // No member reports this one's certificate, so doctor connects to its peer URL.
  learnerPort = await freePort();
  const add = `--endpoints=${member.endpoint} member add two --learner --peer-urls=https://0.0.0.0:${learnerPort}`;
  expect(await etcdctl(add)).toMatchObject({ exit: 0 });
});

afterAll(async () => {
  await member?.close();
  proxy.close();
  rmSync(directory, { recursive: true });
});

beforeEach(() => void proxy.targets.splice(0));

const etcdctl = (words: string, more = {}) => shell(`etcdctl --command-timeout=2m ${words}`, { ...variables, ...more });

test("etcdctl goes through the proxy, with and without TLS", async () => {
  const value = "v".repeat(100_000);
  expect(await etcdctl(`--endpoints=${plain} put k ${value}`)).toMatchObject({ exit: 0 });
  const lowerCase = { HTTPS_PROXY: "", https_proxy: variables.HTTPS_PROXY };
  const got = await etcdctl(`--endpoints=https://${secure} --cacert=${authority.certificate} get k`, lowerCase);
  expect(got.out).toBe(`k\n${value}\n`);
  expect(proxy.targets).toEqual([plain, secure]);
});

test("loopback addresses and those in NO_PROXY are reached directly", async () => {
  const outcomes = await Promise.all([
    etcdctl(`--endpoints=${member.endpoint} get k`, { HTTPS_PROXY: "socks5://unused.test" }),
    etcdctl(`--endpoints=${plain} get k`, { NO_PROXY: "other.test,0.0.0.0/8" }),
  ]);
  expect([outcomes.map(({ exit }) => exit), proxy.targets]).toEqual([[0, 0], []]);
});

test("doctor's HTTP requests go through the proxy, and those to peer URLs do not", async () => {
  const { out } = await etcdctl(`--endpoints=${plain} doctor -w json`);
  expect(out).toContain('"leader"');
  expect(proxy.targets.length).toBeGreaterThan(3);
  expect([...new Set(proxy.targets)]).toEqual([plain]);
});

test("the member's certificate is verified through the proxy", async () => {
  const endpoint = `https://${secure.replace("etcd", "other")}`;
  const log = await consoleLog([`--endpoints=${endpoint}`, `--cacert=${authority.certificate}`], variables);
  expect(log).toContain("certificate is valid for etcd.test, not other.test");
});

test.each([
  ["app:Wrong", "the proxy responded with 407 Proxy Authentication Required"],
  ["https://app:Wrong", "it does not speak TLS"],
  ["app:12/Wrong", "HTTPS_PROXY is not an http or https URL"],
])("the error for the credentials %s has the reason and no password", async (credentials, reason) => {
  const log = await consoleLog([`--endpoints=${plain}`], {
    ...variables,
    HTTPS_PROXY: `${credentials}@${proxy.address}`,
  });
  expect(log).toContain(reason);
  expect(log).not.toContain("Wrong");
});

/** The console reports a failure at once, whereas etcdctl tries again until its time is over. */
async function consoleLog(flags: string[], environment: Record<string, string>): Promise<string> {
  const words = ["console", `--listen-addr=127.0.0.1:${await freePort()}`, ...flags];
  const program = await ProgramBeside.start(words, "a member did not respond", environment);
  await program.close();
  return program.readyLine;
}

test.each([
  ["grpc-proxy", "started gRPC proxy", true],
  ["gateway", "ready to proxy", false],
])("etcd %s does as Go's", async (name, ready, usesProxy) => {
  const address = `127.0.0.1:${await freePort()}`;
  const words = [name, "start", `--endpoints=${plain}`, `--listen-addr=${address}`];
  const program = await ProgramBeside.start(words, ready, variables);
  try {
    expect(await etcdctl(`--endpoints=${address} get k`)).toMatchObject({ exit: 0 });
    expect(await (await fetch(`http://${address}/metrics`)).text()).toContain("etcd_server_has_leader 1");
    expect([...new Set(proxy.targets)]).toEqual(usesProxy ? [plain] : []);
  } finally {
    await program.close();
  }
});

test("a member reaches its peers directly", async () => {
  const [peerPort, url] = [learnerPort, `https://0.0.0.0:${learnerPort}`];
  const second = await Member.start({
    ...{ name: "two", command: [process.execPath, join(repository, "bin/etcd")], peerPort, environment: variables },
    flags: [
      ...[`--initial-advertise-peer-urls=${url}`, `--initial-cluster=one=https://${peer},two=${url}`],
      ...[`--listen-peer-urls=https://127.0.0.1:${peerPort}`, "--peer-auto-tls", "--initial-cluster-state=existing"],
    ],
  });
  await second.close();
  expect(proxy.targets).toEqual([]);
});
