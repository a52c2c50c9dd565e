/** kube-apiserver from conda-forge, with the member as its storage. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { freePort } from "../ports.js";
import { foreignPrograms } from "../repository.js";
import { linesOf } from "./libraries.js";
import type { ClientProgram, Secured } from "./secured.js";

export const kubernetesVersion = "1.34.3";
const prefixOf = (version: string): string => join(foreignPrograms, `kubernetes-${version}`);
export const kubernetesProgram = (name: string): string => join(prefixOf(kubernetesVersion), "bin", name);
const program = kubernetesProgram("kube-apiserver");
const token = "administrator";
const readyTimeoutMs = 300_000;

type Call = (
  method: string,
  path: string,
  body?: object,
) => Promise<{ readonly status: number; readonly body: string }>;

export const kubeApiserver: ClientProgram = {
  name: "kube-apiserver",
  logsInByCertificate: true,
  async prepare() {
    await installControlPlane(kubernetesVersion);
  },
  use: (member) =>
    withApiServer(member, async ({ call }) => {
      await useConfigMaps(call);
      return ["readiness", "create", "paginated list", "update with a conflict", "delete", "watch"];
    }),
};

/** Installs the programs unless they are there, and returns their directory. */
export async function installControlPlane(version: string): Promise<string> {
  const prefix = prefixOf(version);
  const spec = `kubernetes-server=${version}`;
  if (!existsSync(join(prefix, "bin/kube-apiserver"))) {
    await linesOf(["micromamba", "create", "-y", "-q", "-p", prefix, "-c", "conda-forge", spec]);
  }
  return join(prefix, "bin");
}

export interface ApiServer {
  /** A PATCH is a server-side apply. */
  readonly call: Call;
  /** The path of a client's configuration. */
  readonly kubeconfig: string;
  readonly url: string;
  /** An administrator's bearer token. */
  readonly token: string;
}

type Store = Pick<Secured, "url" | "ca" | "certificate" | "key" | "directory">;

export async function withApiServer<T>(
  member: Store,
  use: (server: ApiServer) => Promise<T>,
  flags: readonly string[] = [],
): Promise<T> {
  const port = await freePort();
  const child = spawn(program, [...flagsFor(member, port), ...flags], { stdio: ["ignore", "ignore", "pipe"] });
  const closed = once(child, "close");
  let log = "";
  child.stderr.on("data", (piece: Buffer) => {
    log = (log + piece.toString()).slice(-2000);
  });
  const call: Call = async (method, path, body) => {
    const type = method === "PATCH" ? "application/apply-patch+yaml" : "application/json";
    const headers = { authorization: `Bearer ${token}`, "content-type": type };
    const sent = request({
      host: "127.0.0.1",
      port,
      method,
      path,
      headers,
      ca: readFileSync(member.ca),
      agent: false,
    });
    const [response] = (await once(sent.end(body && JSON.stringify(body)), "response")) as [IncomingMessage];
    return { status: response.statusCode ?? 0, body: await text(response) };
  };
  try {
    const deadlineMs = performance.now() + readyTimeoutMs;
    while ((await call("GET", "/readyz").catch(() => undefined))?.status !== 200) {
      assert(child.exitCode === null && performance.now() < deadlineMs, `kube-apiserver is not ready:\n${log}`);
      await delay(250);
    }
    return await use({ call, kubeconfig: writeKubeconfig(member, port), url: `https://127.0.0.1:${port}`, token });
  } finally {
    child.kill("SIGKILL");
    await closed;
  }
}

function writeKubeconfig({ ca, directory }: Store, port: number): string {
  const path = join(directory, "kubeconfig");
  const config = {
    clusters: [{ name: "own", cluster: { server: `https://127.0.0.1:${port}`, "certificate-authority": ca } }],
    users: [{ name: "own", user: { token } }],
    contexts: [{ name: "own", context: { cluster: "own", user: "own" } }],
    "current-context": "own",
  };
  writeFileSync(path, JSON.stringify(config), { mode: 0o600 });
  return path;
}

function flagsFor({ url, ca, certificate, key, directory }: Store, port: number): string[] {
  const tokens = join(directory, "tokens.csv");
  writeFileSync(tokens, `${token},admin,1,system:masters\n`);
  return Object.entries({
    "etcd-servers": url,
    "etcd-cafile": ca,
    "etcd-certfile": certificate,
    "etcd-keyfile": key,
    "bind-address": "127.0.0.1",
    "advertise-address": "127.0.0.1",
    "endpoint-reconciler-type": "none",
    "secure-port": port,
    "tls-cert-file": certificate,
    "tls-private-key-file": key,
    "token-auth-file": tokens,
    "service-account-issuer": "https://localhost",
    "service-account-key-file": certificate,
    "service-account-signing-key-file": key,
    "service-cluster-ip-range": "10.0.0.0/24",
  }).map(([name, value]) => `--${name}=${value}`);
}

async function useConfigMaps(call: Call): Promise<void> {
  const expect = async (status: number, ...parts: Parameters<Call>): Promise<string> => {
    const response = await call(...parts);
    assert.equal(response.status, status, response.body);
    return response.body;
  };
  await expect(201, "POST", "/api/v1/namespaces", { metadata: { name: "check" } });
  const maps = "/api/v1/namespaces/check/configmaps";
  for (let n = 0; n < 25; n++) await expect(201, "POST", maps, { metadata: { name: `map-${n}` } });
  const first = JSON.parse(await expect(200, "GET", `${maps}?limit=20`));
  const rest = JSON.parse(await expect(200, "GET", `${maps}?limit=20&continue=${first.metadata.continue}`));
  assert.deepEqual([first.items.length, rest.items.length], [20, 5]);
  await expect(200, "PUT", `${maps}/map-0`, { ...first.items[0], data: { a: "1" } });
  await expect(409, "PUT", `${maps}/map-0`, { ...first.items[0], data: { a: "2" } });
  await expect(200, "DELETE", `${maps}/map-0`);
  const since = `resourceVersion=${first.metadata.resourceVersion}`;
  const events = (await expect(200, "GET", `${maps}?watch=1&timeoutSeconds=3&${since}`)).trim().split("\n");
  assert.deepEqual(
    events.map((line) => JSON.parse(line).type),
    ["MODIFIED", "DELETED"],
  );
}
