/** Client libraries of other languages, whose checks are in tests/interop, and a WebSocket client. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { on, once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { shown } from "../certificates/authority.js";
import { foreignPrograms, repository } from "../repository.js";
import type { ClientProgram, Secured } from "./secured.js";

const sources = join(repository, "tests/interop/clients");
const timeoutMs = 600_000;

/** Runs a program to its end and returns the lines it printed. */
export async function linesOf(command: readonly string[], variables: NodeJS.ProcessEnv = {}): Promise<string[]> {
  const [program = "", ...args] = command;
  const { stdout } = await promisify(execFile)(program, args, {
    env: { ...process.env, ...variables },
    timeout: timeoutMs,
  });
  return stdout.trim().split("\n");
}

const credentials = ({ ca, certificate, key, user, password }: Secured): string[] => [
  ca,
  certificate,
  key,
  user,
  password,
];

const recipes = join(foreignPrograms, "recipes");
export const goRecipes: ClientProgram = {
  name: "go",
  async prepare() {
    const build = ["go", "build", "-C", join(repository, "tests/interop/go"), "-mod=readonly", "-trimpath"];
    await linesOf([...build, "-o", recipes, "./recipes"], { CGO_ENABLED: "0" });
  },
  use: (member) => linesOf([recipes, member.url, ...credentials(member)]),
};

const pythonPackages = join(foreignPrograms, "etcd3gw-2.7.0");
export const etcd3gw: ClientProgram = {
  name: "etcd3gw",
  async prepare() {
    if (existsSync(pythonPackages)) return;
    await linesOf(["python3", "-m", "pip", "install", "--quiet", "--target", pythonPackages, "etcd3gw==2.7.0"]);
  },
  use(member) {
    const script = ["python3", join(sources, "etcd3gw_check.py"), "127.0.0.1", String(member.port)];
    return linesOf([...script, ...credentials(member)], { PYTHONPATH: pythonPackages });
  },
};

const classPathFile = join(foreignPrograms, "jetcd.classpath");
export const jetcd: ClientProgram = {
  name: "jetcd",
  async prepare() {
    const maven = ["mvn", "--quiet", "--batch-mode", "--file", join(sources, "jetcd/pom.xml")];
    await linesOf([...maven, "dependency:build-classpath", `-Dmdep.outputFile=${classPathFile}`]);
  },
  use(member) {
    const java = ["java", "--class-path", readFileSync(classPathFile, "utf8"), join(sources, "jetcd/Check.java")];
    return linesOf([...java, member.url, ...credentials(member)]);
  },
};

/** Sends one request, and returns a function that gives the next response as text. */
async function converse(
  member: Secured,
  path: string,
  request: object,
  token?: string,
): Promise<() => Promise<string>> {
  const options = { ca: readFileSync(member.ca), ...shown(member) };
  const socket = new WebSocket(`wss://127.0.0.1:${member.port}/v3/${path}`, token ? ["Bearer", token] : [], options);
  const messages = on(socket, "message", { signal: AbortSignal.timeout(timeoutMs) });
  await once(socket, "open");
  socket.send(JSON.stringify(request));
  return async () => String(((await messages.next()).value as unknown[])[0]);
}

/** Unary methods are posted, as by the programs that watch over WebSocket. */
async function post(member: Secured, path: string, body: object, token = ""): Promise<Record<string, string>> {
  const tls = ["--cacert", member.ca, "--cert", member.certificate, "--key", member.key];
  const request = ["--header", `authorization: ${token}`, "--data", JSON.stringify(body), `${member.url}/v3/${path}`];
  const lines = await linesOf(["curl", "--silent", "--show-error", "--fail", "--noproxy", "*", ...tls, ...request]);
  return JSON.parse(lines.join("")) as Record<string, string>;
}

export const webSocket: ClientProgram = {
  name: "websocket",
  prepare: async () => undefined,
  async use(member) {
    const { token } = await post(member, "auth/authenticate", { name: member.user, password: member.password });
    const [key, value] = [btoa("ws"), btoa("v".repeat(50_000))];
    const anonymous = await converse(member, "watch", { create_request: { key } });
    assert.match(await anonymous(), /user name is empty/);
    const watch = await converse(member, "watch", { create_request: { key } }, token);
    assert.match(await watch(), /"created":true}}$/);
    await post(member, "kv/put", { key, value }, token);
    assert.equal(JSON.parse(await watch()).result.events[0].kv.value, value);
    const { ID } = await post(member, "lease/grant", { TTL: 60 }, token);
    const keepAlive = await converse(member, "lease/keepalive", { ID }, token);
    assert.equal(JSON.parse(await keepAlive()).result.TTL, "60");
    return ["refusal without a token", "watch of a 50 kB value", "lease keepalive"];
  },
};
