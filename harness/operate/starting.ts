/** Starts that fail, that wait, and that are ended. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:net";
import { join } from "node:path";
import { ourTool } from "./our-tool.js";
import { type Flags, type Kind, Program, within } from "./program.js";
import type { Row } from "./row.js";

/** Ids that follow from what a member was told at its first start. */
async function clusterId(program: Program): Promise<string> {
  const output = await ourTool("etcdctl", `--endpoints=${program.clientUrl}`, "member", "list", "--write-out=json");
  return /"cluster_id":(\d+)/.exec(output)?.[1] ?? `none in ${output}`;
}

function occupy(port: number): Promise<Server> {
  return new Promise((resolve) => {
    const server = createServer().listen(port, "127.0.0.1", () => resolve(server));
  });
}

/** A first start with something wrong, and then the corrected one, which also names the cluster otherwise. */
async function failThenCorrect(program: Program, wrong: Flags): Promise<string> {
  const end = await program.start(wrong).ended(5000);
  const reason = /in use|assign requested|address not available|no such file/i.exec(program.log)?.[0] ?? program.reason;
  await program.stop("SIGKILL");
  const hasLog = existsSync(join(program.dataDirectory, "member/wal"));
  const token = { "initial-cluster-token": "corrected" };
  await program.start(token).ready();
  const id = await clusterId(program);
  await program.remove();
  const fresh = await Program.place(program.kind, program.name);
  const urls = { "initial-advertise-peer-urls": program.peerUrl, "initial-cluster": program.flags["initial-cluster"] };
  await fresh.start({ ...token, ...urls }).ready();
  const isTaken = (await clusterId(fresh)) === id;
  await fresh.remove();
  const left = hasLog ? "a log is left" : "no log is left";
  return `${end}: ${reason.toLowerCase()}; ${left}; the corrected start is ${isTaken ? "taken" : "ignored"}`;
}

const corrected = "no log is left; the corrected start is taken";

function failing(name: string, reason: string, wrong: (program: Program) => Flags, go?: string): Row {
  return {
    name: `first start: ${name}`,
    observe: async (kind) => {
      const program = await Program.place(kind);
      return failThenCorrect(program, wrong(program));
    },
    expected: `exit 1: ${reason}; ${corrected}`,
    ...(go === undefined ? {} : { go: `exit 1: ${go}` }),
  };
}

function busy(name: string, port: (program: Program) => number, flags: (url: string) => Flags): Row {
  return {
    name: `first start: ${name}`,
    observe: async (kind) => {
      const program = await Program.place(kind);
      const holder = await occupy(port(program));
      const result = failThenCorrect(program, flags(`http://127.0.0.1:${port(program)}`));
      void program.ended().then(() => holder.close());
      return result;
    },
    expected: `exit 1: in use; ${corrected}`,
  };
}

/** One of two members: there is no quorum. */
async function lonely(kind: Kind, flags: (program: Program) => Flags = () => ({})): Promise<Program> {
  const program = await Program.place(kind);
  const cluster = `${program.flags["initial-cluster"]},m2=http://127.0.0.1:1`;
  return program.start({ "initial-cluster": cluster, ...flags(program) });
}

async function earlyResponse(kind: Kind): Promise<string> {
  const first = await Program.place(kind, "m1");
  const second = await Program.place(kind, "m2");
  const cluster = { "initial-cluster": `m1=${first.peerUrl},m2=${second.peerUrl}` };
  first.start(cluster);
  await first.says("became pre-candidate");
  const health = fetch(`${first.clientUrl}/health`).then(
    ({ status }) => `responded ${status}`,
    () => "refused",
  );
  const before = await within(1000, health, "waits");
  second.start(cluster);
  const after = await within(20_000, health, "waits on");
  await first.remove();
  await second.remove();
  return `${before} without a quorum, then ${after}`;
}

async function earlyMetrics(kind: Kind): Promise<string> {
  const port = (await Program.place(kind)).port;
  const url = `http://127.0.0.1:${port}`;
  const program = await lonely(kind, () => ({ "listen-metrics-urls": url }));
  await program.says("became pre-candidate");
  await new Promise((resolve) => setTimeout(resolve, 200));
  const seen = await fetch(`${url}/health`).then(
    async (response) => `${response.status} ${(await response.text()).trim()}`,
    () => "refused",
  );
  await program.remove();
  return seen;
}

/** In a container nothing but the process itself makes a signal end it. */
async function endAsFirstProcess(kind: Kind): Promise<string> {
  const program = await Program.place(kind);
  const cluster = `${program.flags["initial-cluster"]},m2=http://127.0.0.1:1`;
  program.start({ "initial-cluster": cluster }, { under: ["unshare", "--pid", "--fork"] });
  await program.says("became pre-candidate");
  // `unshare` waits for its child, which is the first process of its own world.
  const child = execFileSync("ps", ["--ppid", String(program.pid), "-o", "pid="], { encoding: "utf8" }).trim();
  process.kill(Number(child), "SIGTERM");
  const end = await program.ended(3000);
  await program.remove();
  return end === "runs on" ? end : "ends";
}

async function endEarly(kind: Kind): Promise<string> {
  const program = await lonely(kind);
  await program.says("became pre-candidate");
  const end = await within(3000, program.stop(), "runs on");
  await program.remove();
  return end;
}

/** Node has no such socket, and `node-unix-socket` can only send on Node 26. */
const receiveDatagram = `
import os, socket, sys
with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as receiver:
    receiver.bind(sys.argv[1])
    os.write(1, b"bound")
    os.write(1, receiver.recv(4096))
`;

async function readiness(kind: Kind): Promise<string> {
  const program = await Program.place(kind);
  const path = join(program.directory, "notify");
  const receiver = spawn("python3", ["-u", "-c", receiveDatagram, path], { stdio: ["ignore", "pipe", "inherit"] });
  await Promise.all([once(receiver, "spawn"), once(receiver.stdout, "data")]);
  const message = once(receiver.stdout, "data").then(String);
  program.start({}, { environment: { NOTIFY_SOCKET: path } });
  const seen = await within(10_000, message, "nothing");
  const isReady = program.log.includes("ready to serve client requests");
  receiver.kill();
  await program.remove();
  return `${seen.trim()} ${isReady ? "once it serves" : "before it serves"}`;
}

/** A directory that cannot be used: how the start ends, and whether the reason is told. */
function unusable(name: string, reason: RegExp, prepare: (program: Program) => string, uid?: number): Row {
  return {
    name: `data directory: ${name}`,
    observe: async (kind) => {
      const program = await Program.place(kind);
      const directory = prepare(program);
      const end = await program.start({ "data-dir": directory }, uid === undefined ? {} : { uid }).ended(10_000);
      const isReported = reason.test(program.log) && program.log.includes(directory);
      const log = program.log;
      await program.remove();
      return `${end}, ${isReported ? "names directory and reason" : `says: ${log.slice(-400)}`}`;
    },
    expected: "exit 1, names directory and reason",
  };
}

/** The member runs where a file system is mounted that cannot be written. */
async function readOnly(kind: Kind): Promise<string> {
  const program = await Program.place(kind);
  const place = join(program.directory, "mounted");
  mkdirSync(place);
  const mount = `mount -t tmpfs -o ro tmpfs ${place} && exec "$0" "$@"`;
  const under = ["unshare", "--mount", "sh", "-c", mount];
  const end = await program.start({ "data-dir": join(place, "data") }, { under }).ended(10_000);
  const isReported = /read-only file system/i.test(program.log) && program.log.includes(join(place, "data"));
  await program.remove();
  return `${end}, ${isReported ? "names directory and reason" : "does not say why"}`;
}

const nobody = 65534;

export const startingRows: readonly Row[] = [
  {
    ...busy(
      "client port busy",
      ({ port }) => port,
      () => ({}),
    ),
    isSample: true,
  },
  busy(
    "peer port busy",
    ({ peerPort }) => peerPort,
    () => ({}),
  ),
  {
    ...busy(
      "metrics port busy",
      ({ port }) => port + 7,
      (url) => ({ "listen-metrics-urls": url }),
    ),
    go: "exit 1: in use; a log is left; the corrected start is ignored",
  },
  failing(
    "address not there",
    "address not available",
    () => ({ "listen-client-urls": "http://192.0.2.1:2379" }),
    `assign requested; ${corrected}`,
  ),
  failing(
    "certificate missing",
    "no such file",
    ({ clientUrl, directory }) => ({
      "listen-client-urls": clientUrl.replace("http", "https"),
      "cert-file": join(directory, "none.crt"),
      "key-file": join(directory, "none.key"),
    }),
    "no such file; a log is left; the corrected start is ignored",
  ),
  failing("peer certificate missing", "no such file", ({ peerUrl, directory }) => ({
    "listen-peer-urls": peerUrl.replace("http", "https"),
    "peer-cert-file": join(directory, "none.crt"),
    "peer-key-file": join(directory, "none.key"),
  })),
  {
    name: "client port before there is a quorum",
    observe: earlyResponse,
    expected: "waits without a quorum, then responded 200",
    isSample: true,
  },
  {
    name: "metrics port before there is a quorum",
    observe: earlyMetrics,
    expected: '503 {"health":"false","reason":"RAFT NO LEADER"}',
  },
  { name: "SIGTERM before it is ready", observe: endEarly, expected: "SIGTERM", isSample: true },
  {
    name: "SIGTERM before it is ready, as PID 1",
    observe: endAsFirstProcess,
    expected: "ends",
  },
  { name: "NOTIFY_SOCKET", observe: readiness, expected: "READY=1 once it serves", isSample: true },
  { ...unusable("in /proc", /no such file/i, () => "/proc/x"), isSample: true },
  {
    name: "data directory: on a read-only file system",
    observe: readOnly,
    expected: "exit 1, names directory and reason",
  },
  unusable("below a file", /not a directory/i, ({ directory }) => {
    writeFileSync(join(directory, "file"), "");
    return join(directory, "file/data");
  }),
  unusable("a file", /not a directory/i, ({ directory }) => {
    writeFileSync(join(directory, "file"), "");
    return join(directory, "file");
  }),
  unusable(
    "of another user",
    /permission denied/i,
    ({ directory }) => {
      chmodSync(directory, 0o755);
      mkdirSync(join(directory, "closed"), { mode: 0o700 });
      return join(directory, "closed");
    },
    nobody,
  ),
];
