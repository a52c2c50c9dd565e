/** Go's etcdctl fares no worse with a quarantined member than with a dead one: no call fails, and its watch goes on. */

import { execFile, spawn } from "node:child_process";
import { join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { until } from "../../harness/cluster/cluster.js";
import { damagedKey, damagedValue, startDamagedCluster } from "../../harness/data-files/damaged-cluster.js";
import { freePort } from "../../harness/ports.js";
import { ProgramBeside } from "../../harness/programs/program-beside.js";
import { foreignPrograms, repository } from "../../harness/repository.js";

const goEtcdctl = join(foreignPrograms, "etcdctl");
const closers: (() => unknown)[] = [];

afterEach(async () => {
  for (const close of closers.splice(0).reverse()) await close();
});

function run(program: string, args: readonly string[]): Promise<{ isOk: boolean; out: string; log: string }> {
  return new Promise((resolve) => {
    execFile(program, args, (error, out, log) => resolve({ isOk: error === null, out, log }));
  });
}

test.each([false, true])("directly and through both proxies, with TLS: %s", async (isSecure) => {
  const cluster = await startDamagedCluster({ peers: "go", isSecure });
  closers.push(cluster.close);
  const { urls, members } = cluster;
  const ca = isSecure ? [`--cacert=${cluster.caFile}`] : [];
  const [gateway, proxy] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const addresses = members.map(({ endpoint }) => endpoint).join();
  const programs = await Promise.all([
    ProgramBeside.start(["gateway", "start", `--listen-addr=${gateway}`, `--endpoints=${addresses}`], "ready to proxy"),
    ProgramBeside.start(
      ["grpc-proxy", "start", `--listen-addr=${proxy}`, `--endpoints=${urls}`, ...ca],
      "started gRPC",
    ),
  ]);
  closers.push(() => Promise.all(programs.map((program) => program.close())));
  const ways = [
    [`--endpoints=${isSecure ? "https" : "http"}://${gateway}`, ...ca],
    [`--endpoints=${urls}`, ...ca],
    [`--endpoints=${proxy}`],
  ];
  const timeouts = ["--dial-timeout=30s", "--command-timeout=30s"];

  // The gateway's first connection goes to the first member.
  const watches = ways.map((way) => {
    const child = spawn(goEtcdctl, [...way, ...timeouts, "watch", "--prefix", "--rev=3", "key"]);
    closers.push(() => child.kill());
    const watch = { text: "" };
    child.stdout.on("data", (text) => {
      watch.text += text;
    });
    return watch;
  });
  const seen = (count: number) =>
    until(`${count} events`, 60_000, async () => {
      return watches.every(({ text }) => text.match(/^PUT$/gm)?.length === count) || undefined;
    });
  await run(goEtcdctl, [`--endpoints=${urls[1]}`, ...ca, "put", "key", "before"]);
  await seen(1);

  const finding = await run(goEtcdctl, [`--endpoints=${urls[0]}`, ...ca, "--command-timeout=3s", "get", damagedKey]);
  expect(finding.log).toContain("code = Unavailable desc = this member is quarantined");
  const rounds = 9;
  for (const way of ways) {
    for (let round = 0; round < rounds; round++) {
      expect(await run(goEtcdctl, [...way, ...timeouts, "put", "key", "x"])).toEqual({
        isOk: true,
        out: "OK\n",
        log: "",
      });
      const { out } = await run(goEtcdctl, [...way, ...timeouts, "get", damagedKey, "--print-value-only"]);
      expect(out.trim()).toBe(damagedValue);
    }
  }
  await seen(1 + ways.length * rounds);

  const ours = (...args: string[]) =>
    run(process.execPath, [join(repository, "bin/etcdctl"), `--endpoints=${urls[0]}`, ...ca, ...timeouts, ...args]);
  expect((await ours("endpoint", "status")).out).toMatch(/quarantined: .*does not match its checksum/);
  expect(await ours("alarm", "list")).toEqual({ isOk: true, out: "", log: "" });
  expect((await ours("member", "list")).out).toContain(urls[2]);
});

test("without the JSON gateway our etcdctl still says that the member is quarantined", async () => {
  const cluster = await startDamagedCluster({ peers: "go", isSecure: false, flags: ["--enable-grpc-gateway=false"] });
  closers.push(cluster.close);
  const ours = (...args: string[]) =>
    run(process.execPath, [join(repository, "bin/etcdctl"), `--endpoints=${cluster.urls[0]}`, ...args]);
  expect((await ours("get", damagedKey)).log).toContain("the server refuses gRPC");
  for (const command of [
    "endpoint status",
    "endpoint health",
    "alarm list",
    `snapshot save ${cluster.members[0].directory}/saved`,
  ]) {
    const { isOk, log } = await ours(...command.split(" "));
    expect([isOk, log]).toEqual([false, expect.stringContaining("the member is quarantined")]);
  }
  expect((await ours("doctor")).out).toContain("quarantined");
});
