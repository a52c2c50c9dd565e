/** Addresses: schemes that share a port, ports for gRPC or HTTP alone, unix sockets, ports that processes share. */

import { execFile } from "node:child_process";
import { request as requestPlain } from "node:http";
import { request as requestSecure } from "node:https";
import { join } from "node:path";
import { Authority } from "../certificates/authority.js";
import { freePort } from "../ports.js";
import { foreignPrograms } from "../repository.js";
import { type Kind, Program } from "./program.js";
import type { Row } from "./row.js";

/** What Go's etcdctl gets to see: its output, or why not, in a few words. */
export function etcdctl(...words: readonly string[]): Promise<string> {
  return new Promise((resolve) => {
    const flags = ["--command-timeout=3s", "--dial-timeout=3s"];
    execFile(join(foreignPrograms, "etcdctl"), [...flags, ...words], (error, stdout) => {
      resolve(error === null ? stdout.trim() : "no");
    });
  });
}

/** The status of a GET, or `no`. */
function get(url: string, socketPath?: string): Promise<string> {
  return new Promise((resolve) => {
    const options = { rejectUnauthorized: false, agent: false, timeout: 3000, ...(socketPath && { socketPath }) };
    const call = (url.startsWith("https:") ? requestSecure : requestPlain)(url, options, (response) => {
      response.resume();
      resolve(String(response.statusCode));
    });
    call.on("timeout", () => call.destroy());
    call.on("error", () => resolve("no"));
    call.end();
  });
}

async function bothSchemes(kind: Kind): Promise<string> {
  const program = await Program.place(kind);
  const { certificate, key } = new Authority(program.directory, "ca").sign("server");
  const secure = program.clientUrl.replace("http", "https");
  const urls = `${program.clientUrl},${secure}`;
  const files = { "cert-file": certificate, "key-file": key };
  await program.start({ "listen-client-urls": urls, "advertise-client-urls": urls, ...files }).ready();
  const seen = [
    `http ${await get(`${program.clientUrl}/health`)}`,
    `https ${await get(`${secure}/health`)}`,
    `grpc ${await etcdctl(`--endpoints=${program.clientUrl}`, "put", "a", "1")}`,
    `grpc over TLS ${await etcdctl(`--endpoints=${secure}`, "--insecure-skip-tls-verify", "put", "a", "2")}`,
  ];
  await program.remove();
  return seen.join(", ");
}

async function splitPorts(kind: Kind, isSecure: boolean): Promise<string> {
  const program = await Program.place(kind);
  const { certificate, key } = new Authority(program.directory, "ca").sign("server");
  const scheme = isSecure ? "https" : "http";
  const grpc = program.clientUrl.replace("http", scheme);
  const http = `${scheme}://127.0.0.1:${await freePort()}`;
  const files = isSecure ? { "cert-file": certificate, "key-file": key } : {};
  const urls = { "listen-client-urls": grpc, "advertise-client-urls": grpc, "listen-client-http-urls": http };
  await program.start({ ...urls, ...files }).says("ready to serve client requests");
  const put = (url: string): Promise<string> =>
    etcdctl(`--endpoints=${url}`, ...(isSecure ? ["--insecure-skip-tls-verify"] : []), "put", "a", "1");
  const seen = [
    `client port: grpc ${await put(grpc)}, http ${await get(`${grpc}/health`)}`,
    `http port: grpc ${await put(http)}, http ${await get(`${http}/health`)}`,
  ];
  await program.remove();
  return seen.join("; ");
}

async function unixClients(kind: Kind): Promise<string> {
  const program = await Program.place(kind);
  const path = join(program.directory, "etcd.sock");
  const url = `unix://${path}`;
  const flags = { "listen-client-urls": url, "advertise-client-urls": url };
  const seen: string[] = [];
  // The second start finds the socket that the first one has left.
  for (const signal of ["SIGKILL", "SIGTERM"] as const) {
    await program.start(flags).says("ready to serve client requests");
    seen.push(`grpc ${await etcdctl(`--endpoints=${url}`, "put", "a", "1")}`);
    seen.push(`http ${await get("http://localhost/health", path)}`);
    await program.stop(signal);
  }
  await program.remove();
  return seen.join(", ");
}

/** Two members whose sockets lie in the directory they run in, as Go's can have them. */
async function unixPeers(kinds: readonly Kind[], urlOf: (name: string, directory: string) => string): Promise<string> {
  const names = ["m1", "m2"] as const;
  const [first, second] = await Promise.all(names.map((name, i) => Program.place(kinds[i] ?? "ours", name)));
  if (first === undefined || second === undefined) throw new Error("two members");
  const urls = names.map((name) => urlOf(name, first.directory));
  const cluster = { "initial-cluster": names.map((name, i) => `${name}=${urls[i]}`).join(",") };
  for (const [i, program] of [first, second].entries()) {
    const url = urls[i] ?? "";
    const own = { "listen-peer-urls": url, "initial-advertise-peer-urls": url };
    program.start({ ...cluster, ...own }, { directory: first.directory });
  }
  await Promise.all([first.ready(), second.ready()]);
  const put = await etcdctl(`--endpoints=${first.clientUrl}`, "put", "a", "1");
  const got = await etcdctl(`--endpoints=${second.clientUrl}`, "get", "a", "--print-value-only");
  await second.remove();
  await first.remove();
  return `put ${put}, get ${got}`;
}

async function sharedPort(kind: Kind): Promise<string> {
  const program = await Program.place(kind);
  const other = await Program.place(kind, "m2");
  const flags = { "socket-reuse-port": "true", "socket-reuse-address": "true" };
  await program.start(flags).ready();
  const urls = { "listen-client-urls": program.clientUrl, "advertise-client-urls": program.clientUrl };
  const isShared = await other.start({ ...urls, ...flags }).says("ready to serve client requests");
  const third = await Program.place(kind, "m3");
  const end = await third.start(urls).ended(5000);
  for (const each of [program, other, third]) await each.remove();
  return `${isShared ? "two that ask for it share a port" : "not shared"}; one that does not: ${end}`;
}

export const listeningRows: readonly Row[] = [
  {
    name: "http:// and https:// on one port",
    observe: bothSchemes,
    expected: "http 200, https 200, grpc OK, grpc over TLS OK",
    isSample: true,
  },
  {
    name: "--listen-client-http-urls",
    observe: (kind) => splitPorts(kind, false),
    expected: "client port: grpc OK, http no; http port: grpc no, http 200",
  },
  {
    name: "--listen-client-http-urls over TLS",
    observe: (kind) => splitPorts(kind, true),
    expected: "client port: grpc OK, http no; http port: grpc no, http 200",
  },
  {
    name: "unix:// for clients",
    observe: unixClients,
    expected: "grpc OK, http 200, grpc OK, http 200",
    isSample: true,
  },
  {
    name: "unix:// for peers, by path",
    observe: (kind) => unixPeers([kind, kind], (name, directory) => `unix://${directory}/${name}.sock`),
    expected: "put OK, get 1",
    go: "put no, get no",
    isSample: true,
  },
  {
    name: "unix:// for peers, in the working directory, with a Go member",
    observe: (kind) => unixPeers([kind, "go"], (name) => `unix://localhost:${name === "m1" ? 1 : 2}`),
    expected: "put OK, get 1",
  },
  {
    name: "--socket-reuse-port",
    observe: sharedPort,
    expected: "two that ask for it share a port; one that does not: exit 1",
  },
];
