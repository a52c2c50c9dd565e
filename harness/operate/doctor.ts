/** Faults that `etcdctl doctor` must name, on our members or Go's. Every command that it prints is then run in a shell. */

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { Authority } from "../certificates/authority.js";
import { until } from "../cluster/cluster.js";
import { freePort } from "../ports.js";
import { foreignPrograms, repository } from "../repository.js";
import { type Flags, Program } from "./program.js";

export type DoctorKind = "ours" | "go";
type Variables = Readonly<Record<string, string>>;

interface Check {
  readonly check: string;
  readonly severity: string;
  readonly message: string;
  readonly steps: readonly { readonly text: string; readonly commands: readonly string[] }[];
}

interface Report {
  readonly code: number;
  readonly isSeenWorking: boolean;
  readonly members: readonly { readonly id: string; readonly name: string; readonly state: string }[];
  readonly checks: readonly Check[];
  /** `severity check` of each warning and critical result. A test machine's disk may really be slow. */
  readonly problems: readonly string[];
  readonly commands: readonly string[];
}

const patienceMs = 90_000;

class Subject {
  readonly members: readonly Program[];
  readonly #flags: (member: Program) => Flags;
  variables: Variables = {};

  private constructor(members: readonly Program[], flags: (member: Program) => Flags) {
    this.members = members;
    this.#flags = flags;
  }

  static async start(kind: DoctorKind, size: number, more: (member: Program) => Flags = () => ({})): Promise<Subject> {
    const members = await Promise.all(Array.from({ length: size }, (_, i) => Program.place(kind, `m${i + 1}`)));
    const cluster = members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join();
    const subject = new Subject(members, (member) => ({ "initial-cluster": cluster, ...more(member) }));
    const bin = join(subject.first.directory, "bin");
    mkdirSync(bin);
    for (const tool of ["etcdctl", "etcdutl"]) symlinkSync(join(repository, "bin", tool), join(bin, tool));
    symlinkSync(kind === "go" ? join(foreignPrograms, "server") : join(repository, "bin/etcd"), join(bin, "etcd"));
    await Promise.all(members.map(async (member) => assert(await subject.boot(member).ready(), member.log)));
    return subject;
  }

  get first(): Program {
    return this.members[0] as Program;
  }

  get environment(): NodeJS.ProcessEnv {
    return { PATH: `${this.first.directory}/bin:${process.env["PATH"]}`, ...this.variables };
  }

  boot(member: Program, differences: Flags = {}): Program {
    return member.start({ ...this.#flags(member), ...differences });
  }

  /** `input` answers a prompt for a password. */
  shell(command: string, input = ""): Promise<{ readonly code: number; readonly out: string; readonly error: string }> {
    return new Promise((resolve) => {
      const child = execFile(
        "sh",
        ["-c", command],
        { env: this.environment, cwd: this.first.directory },
        (failure, out, error) => resolve({ code: Number(failure?.code ?? 0), out, error }),
      );
      child.stdin?.on("error", () => child.stdin?.destroy()).end(input);
    });
  }

  /** Repeats a change of members that is refused because the cluster has not been healthy for long. */
  succeed(command: string): Promise<string> {
    return until(command, patienceMs, async () => {
      const { code, out, error } = await this.shell(command);
      assert(code === 0 || error.includes("unhealthy cluster"), `${command}: ${error}`);
      return code === 0 ? out : undefined;
    });
  }

  /** Runs doctor until it reports these problems. */
  async expect(problems: readonly string[], flags = `--endpoints=${this.first.clientUrl}`): Promise<Report> {
    const deadlineMs = performance.now() + patienceMs;
    for (;;) {
      const { code, out, error } = await this.shell(`etcdctl doctor -w json ${flags}`);
      assert(out.startsWith("{"), error);
      const { isSeenWorking, members, checks } = JSON.parse(out) as Report;
      const bad = checks.filter(({ severity }) => severity === "warning" || severity === "critical");
      assert.equal(code, bad.some(({ severity }) => severity === "critical") ? 2 : Math.min(bad.length, 1));
      const found = [
        ...new Set(bad.filter(({ check }) => check !== "disk").map((each) => `${each.severity} ${each.check}`)),
      ];
      const commands = checks.flatMap(({ steps }) => steps.flatMap((step) => step.commands));
      if (found.join() === problems.join()) return { code, isSeenWorking, members, checks, problems: found, commands };
      assert(performance.now() < deadlineMs, `expected ${problems}: ${out}`);
    }
  }

  async withClient(use: (client: EtcdClient) => Promise<unknown>): Promise<void> {
    const client = new EtcdClient({ endpoints: [this.first.clientUrl], timeoutMs: patienceMs });
    await use(client).finally(() => client.close());
  }

  /** Recovers the cluster from its first member with doctor's last commands, and calls `use` while that runs. */
  async recover(commands: readonly string[], use: () => Promise<void>): Promise<void> {
    const [copy = "", start = ""] = commands;
    if (!start.includes("--force-new-cluster")) {
      for (const command of [start, `${start} --apply`])
        assert.equal((await this.shell(command, "secret\n")).code, 0, command);
      return use();
    }
    await this.first.stop();
    await this.succeed(copy);
    assert(existsSync(`${this.first.dataDirectory}.backup/member`));
    const child = spawn("sh", ["-c", `exec ${start}`], { env: this.environment, stdio: "ignore" });
    const closed = once(child, "close");
    await use().finally(() => child.kill("SIGKILL"));
    await closed;
  }
}

const messageOf = ({ checks }: Report, name: string): string =>
  checks.flatMap(({ check, message }) => (check === name ? message : [])).join(" ");

export async function lostQuorum(kind: DoctorKind): Promise<void> {
  const subject = await Subject.start(kind, 3);
  await subject.withClient(({ kv }) => kv.put("greeting", "hello"));
  const healthy = await subject.expect([]);
  assert.deepEqual(healthy.members.map(({ state }) => state).sort(), ["follower", "follower", "leader"]);
  const names = healthy.checks.map(({ check }) => check);
  const watched = kind === "go" ? ["progress", "stalls", "links"] : ["progress", "links"];
  const reported = kind === "go" ? [] : ["connections"];
  assert.deepEqual(names, ["quorum", ...watched, "disk", "quota", "compaction", "backup", ...reported, "versions"]);
  await Promise.all(subject.members.slice(1).map((member) => member.stop("SIGKILL")));
  const report = await subject.expect(["critical quorum", "warning members"]);
  assert.match(messageOf(report, "quorum"), /^1 of 3 voting members is reachable/);
  const loss = kind === "go" ? /from m1, .* loses every write after index \d+ \(revision 2\)/ : /loses every write/;
  assert.match(report.checks[0]?.steps.map(({ text }) => text).join(" ") ?? "", loss);
  await subject.recover(report.commands.slice(-2), async () => {
    assert.equal((await subject.expect([])).members.length, 1);
    await subject.withClient(async ({ kv }) => assert.equal((await kv.get("greeting")).count, 1));
  });
}

/** A voter misses five writes that a replica has, and the other voters are lost. Every member has a `--wal-dir`. */
export async function replicaAhead({ isAuthEnabled }: { readonly isAuthEnabled: boolean }): Promise<void> {
  const logOf = ({ directory }: Program): string => join(directory, "log");
  const subject = await Subject.start("ours", 3, (member) => ({ "wal-dir": logOf(member), "max-learners": "2" }));
  const [voter, replica] = [subject.first, await Program.place("ours", "r1")];
  const at = ({ clientUrl }: Program): string => `etcdctl --endpoints=${clientUrl} --command-timeout=60s`;
  const addReplica = async (command: string): Promise<void> => {
    const cluster = /ETCD_INITIAL_CLUSTER="(.*)"/.exec(await subject.succeed(command))?.[1];
    const flags = { replica: "true", "initial-cluster": cluster, "initial-cluster-state": "existing" };
    assert(await subject.boot(replica, flags).ready(), replica.log);
  };
  const add = `${at(voter)} member add r1 --learner --peer-urls=${replica.peerUrl}`;
  await addReplica(add);
  if (isAuthEnabled) {
    for (const step of ["user add root:secret", "user grant-role root root", "auth enable"])
      await subject.succeed(`${at(voter)} ${step}`);
    subject.variables = { ETCDCTL_USER: "root:secret" };
  }
  await voter.stop();
  for (let n = 1; n <= 5; n++) await subject.succeed(`${at(replica)} put key ${n}`);
  await Promise.all(subject.members.slice(1).map((member) => member.stop("SIGKILL")));
  subject.boot(voter);
  const endpoints = `--endpoints=${replica.clientUrl}`;
  const plan = await until("the voter in doctor's report", patienceMs, async () => {
    const report = await subject.expect(["critical quorum", "warning members"], endpoints);
    return messageOf(report, "quorum").startsWith("1 of 3") ? report.commands.at(-1) : undefined;
  });
  assert.match(await subject.succeed(plan), /r1 \(replica \w+ at \S+\) is the source/);
  assert.match(await subject.succeed(`${plan} --apply`), /m1 is a voter again/);
  assert(await voter.ready(), voter.log);
  assert.equal(await subject.succeed(`${at(voter)} get key --print-value-only`), "5\n");
}

async function deadAndUnstartedMembers(kind: DoctorKind): Promise<void> {
  const subject = await Subject.start(kind, 3);
  const dead = subject.members[2] as Program;
  await dead.stop("SIGKILL");
  rmSync(dead.dataDirectory, { recursive: true });
  const unreachable = async (): Promise<readonly string[] | undefined> => {
    const report = await subject.expect(["warning members"]);
    return messageOf(report, "members").includes("is unreachable") ? report.commands : undefined;
  };
  const [check = "", ...others] = await until("the dead member", patienceMs, unreachable);
  assert.deepEqual(others, []);
  assert.match((await subject.shell(check)).error, /Failed to get the status of endpoint/);
  const id = (await subject.expect(["warning members"])).members.find(({ name }) => name === dead.name)?.id;
  const replaced = subject.shell(`etcdctl --endpoints=${subject.first.clientUrl} member replace ${id}`);
  const unstarted = async (): Promise<Report | undefined> => {
    const { out } = await subject.shell(`etcdctl doctor --endpoints=${subject.first.clientUrl}`);
    return out.includes("has never started") ? subject.expect(["warning members"]) : undefined;
  };
  await until("the new member", patienceMs, unstarted);
  assert(await subject.boot(dead, { "initial-cluster-state": "existing" }).ready());
  assert.match((await replaced).out, /has caught up: promoted/);
  assert.equal((await subject.expect([])).members.length, 3);
  await subject.succeed(
    `etcdctl --endpoints=${subject.first.clientUrl} member add m4 --peer-urls=${(await Program.place(kind, "m4")).peerUrl}`,
  );
  await subject.succeed((await until("the added member", patienceMs, unstarted)).commands[0] ?? "");
  assert.equal((await subject.expect([])).members.length, 3);
}

export async function alarmsAndHistory(kind: DoctorKind): Promise<void> {
  const subject = await Subject.start(kind, 1, () => ({ "quota-backend-bytes": String(8 << 20) }));
  // The printed commands must work although etcdctl refuses a flag beside its variable.
  subject.variables = { ETCDCTL_ENDPOINTS: subject.first.clientUrl, ETCDCTL_COMMAND_TIMEOUT: "60s" };
  const cure = async (...problems: readonly string[]): Promise<void> => {
    for (const command of (await subject.expect(problems, "")).commands) await subject.succeed(command);
    await subject.expect([], "");
  };
  await subject.withClient(async ({ kv }) => {
    for (let i = 0; i < 110; i++) await Promise.all(Array.from({ length: 100 }, () => kv.put("counter", "")));
    await cure("warning compaction");
    const fill = async (): Promise<void> => {
      for (;;) await kv.put("large", "x".repeat(100_000));
    };
    await assert.rejects(fill, /database space exceeded/);
    const { commands } = await subject.expect(["critical alarms", "warning quota"], "");
    // Automatic maintenance may have done the same already.
    for (const command of [...commands, ...commands]) await subject.succeed(command);
    await subject.expect([], "");
    await kv.put("large", "fits again");
  });
}

async function fragmented(kind: DoctorKind): Promise<void> {
  const subject = await Subject.start(kind, 1);
  await subject.withClient(async ({ kv }) => {
    for (let i = 0; i < 110; i++) await kv.put("large", "x".repeat(1 << 20));
    await kv.compact(111, { physical: true });
    await kv.put("small", "");
  });
  for (const command of (await subject.expect(["warning quota"])).commands) await subject.succeed(command);
  await subject.expect([]);
}

async function securedWithoutQuorum(kind: DoctorKind): Promise<void> {
  const authority = new Authority((await Program.place(kind)).directory, "authority");
  const { certificate, key } = authority.sign("member");
  const urlOf = ({ port }: Program): string => `https://127.0.0.1:${port}`;
  const subject = await Subject.start(kind, 3, (member) => ({
    ...{ "listen-client-urls": urlOf(member), "advertise-client-urls": urlOf(member) },
    ...{ "cert-file": certificate, "key-file": key, "trusted-ca-file": authority.certificate },
  }));
  const flags = `--endpoints=${urlOf(subject.first)} --cacert=${authority.certificate} --cert=${certificate} --key=${key}`;
  for (const step of ["user add root:secret", "user grant-role root root", "auth enable"]) {
    await subject.succeed(`etcdctl ${flags} ${step}`);
  }
  const asRoot = `${flags} --user=root:secret`;
  const counted = kind === "go" ? /The first of 5 certificates expires/ : /The first of 8 certificates expires/;
  assert.match(messageOf(await subject.expect([], asRoot), "certificates"), counted);
  await subject.members[2]?.stop("SIGKILL");
  const degraded = await subject.expect(["warning members"], asRoot);
  assert.doesNotMatch(JSON.stringify(degraded), /secret/);
  const check = degraded.commands[0] ?? "";
  // It is printed for the dead member; a live one must accept its certificates.
  assert.match(await subject.succeed(check.replace(/https:\S+\d/, urlOf(subject.first))), /etcdserver/);
  await subject.members[1]?.stop("SIGKILL");
  const report = await subject.expect(["critical quorum", "warning members"], asRoot);
  assert.match(messageOf(report, "quorum"), /^1 of 3 voting members is reachable/);
  await subject.recover(report.commands.slice(-2), async () => void (await subject.expect([], asRoot)));
}

async function restartedWithoutQuorum(kind: DoctorKind): Promise<void> {
  const subject = await Subject.start(kind, 3);
  await Promise.all(subject.members.map((member) => member.stop()));
  assert.match(messageOf(await subject.expect(["critical quorum"]), "quorum"), /No member responds.*ECONNREFUSED/);
  subject.boot(subject.first);
  const atPeerPort = `--endpoints=${subject.first.peerUrl}`;
  if (kind === "go") {
    const isSeen = async (): Promise<true | undefined> =>
      /respond at their peer ports: m1\./.test(
        messageOf(await subject.expect(["critical quorum"], atPeerPort), "quorum"),
      ) || undefined;
    await until("the member at its peer port", patienceMs, isSeen);
    return;
  }
  const { commands } = await subject.expect(["critical quorum", "warning members"], atPeerPort);
  subject.variables = { ENDPOINTS: subject.first.clientUrl };
  await subject.recover(commands.slice(-2), async () => void (await subject.expect([])));
}

async function twoClusters(kind: DoctorKind): Promise<void> {
  const [one, other] = [await Subject.start(kind, 1), await Subject.start(kind, 1)];
  await one.expect(["critical endpoints"], `--endpoints=${one.first.clientUrl},${other.first.clientUrl}`);
}

export async function behindProxy(kind: DoctorKind): Promise<void> {
  const subject = await Subject.start(kind, 3);
  const address = `127.0.0.1:${await freePort()}`;
  const program = kind === "go" ? join(foreignPrograms, "etcd") : join(repository, "bin/etcd");
  const endpoints = subject.members.map(({ clientUrl }) => clientUrl).join();
  const words = ["grpc-proxy", "start", `--endpoints=${endpoints}`, `--listen-addr=${address}`];
  const proxy = spawn(program, words, { cwd: subject.first.directory, stdio: "ignore" });
  try {
    for (const given of [address, `${address},${subject.first.clientUrl}`]) {
      const report = await subject.expect([], `--endpoints=${given}`);
      assert.equal(report.members.length, 3);
    }
    await subject.members[2]?.stop("SIGKILL");
    await subject.expect(["warning members"], `--endpoints=${address}`);
  } finally {
    proxy.kill("SIGKILL");
  }
}

export async function grpcOnlyPort(kind: DoctorKind): Promise<void> {
  const url = `http://127.0.0.1:${await freePort()}`;
  const subject = await Subject.start(kind, 1, () => ({ "listen-client-http-urls": url }));
  await until("a member that works", patienceMs, async () => (await subject.expect([])).isSeenWorking || undefined);
}

export const doctorCases: Readonly<Record<string, (kind: DoctorKind) => Promise<void>>> = {
  lostQuorum,
  deadAndUnstartedMembers,
  alarmsAndHistory,
  fragmented,
  securedWithoutQuorum,
  restartedWithoutQuorum,
  twoClusters,
  behindProxy,
  grpcOnlyPort,
};
