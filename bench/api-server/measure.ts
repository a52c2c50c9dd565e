/**
 * The rows `--only api-server`: a kube-apiserver restarts on three members that kubeadm could have configured.
 *
 * As under kubeadm, each API server talks to one member. The one that restarts reads from the leader, through which every
 * update has to go. The other talks to a follower, stores the pods, and takes the updates.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { type ApiServer, kubeApiserver, withApiServer } from "../../harness/clients/kubernetes.js";
import { OpensslAuthority } from "../../harness/kubernetes/node/certificates.js";
import { Trio } from "../../harness/measurement/trio.js";
import type { CertificateFiles, Member, MemberOptions } from "../../harness/member.js";
import { type Figure, medianLines, type RunOptions } from "../figures.js";
import { printFigure } from "../servers.js";
import { type Line, median, p99 } from "../table.js";
import { PodWriter } from "./pod-writer.js";

export interface ApiServerOptions extends RunOptions {
  /** How often each server gets a new cluster. The API server restarts `runs` times on each. */
  readonly processes: number;
  readonly pods: number;
}

interface Credentials extends CertificateFiles {
  readonly ca: string;
  readonly directory: string;
}

interface Restart {
  readonly readyMs: number;
  readonly updatesMs: readonly number[];
}

const target = 1.2;
const updateIntervalMs = 100;
/** The time in which the members finish the work that came before a restart. */
const settleMs = 3000;

const apiServerFlags = [
  "--authorization-mode=Node,RBAC",
  "--enable-admission-plugins=NodeRestriction",
  // No controller creates the accounts, and the pods already have the volume that this plugin adds.
  "--disable-admission-plugins=ServiceAccount",
  // The API server is ready only when all its caches are filled, which is the default from Kubernetes 1.36 on.
  "--feature-gates=WatchCacheInitializationPostStartHook=true",
];

/** Needs micromamba and OpenSSL 3. */
export async function measureApiServer(options: ApiServerOptions): Promise<readonly Line[]> {
  if (!Number.isInteger(options.pods) || options.pods < 100) throw new Error("--pods is a number of 100 or more");
  await kubeApiserver.prepare();
  const directory = mkdtempSync(resolve(options.directory, "api-server-"));
  try {
    const credentials = makeCredentials(directory);
    return await medianLines({ ...options, runs: options.processes }, async (server) =>
      figuresOf(await measureCluster(server, credentials, options), options.pods),
    );
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/**
 * One restart has too few updates for a 99th percentile, so it is taken of all together. One stall of the machine can decide
 * it, but not the median of the restarts' slowest updates.
 */
function figuresOf(restarts: readonly Restart[], pods: number): readonly Figure[] {
  const row = `3 members, ${pods.toLocaleString("en-US").replaceAll(",", " ")} pods`;
  const readyMs = median(restarts.map((each) => each.readyMs));
  const updateMs = p99(restarts.flatMap((each) => each.updatesMs));
  const slowestMs = median(restarts.map((each) => Math.max(...each.updatesMs)));
  return [
    { name: `${row}: a restarted API server is ready`, unit: "ms", value: readyMs, target },
    { name: `${row}: updates meanwhile, p99`, unit: "ms", value: updateMs, target },
    { name: `${row}: the slowest update of a restart, median`, unit: "ms", value: slowestMs },
  ];
}

async function measureCluster(server: MemberOptions, tls: Credentials, options: ApiServerOptions): Promise<Restart[]> {
  const trio = await Trio.start({ ...server, tls, peerScheme: "https", flags: kubeadmFlags(tls) });
  const print = (name: string, value: number, unit: Figure["unit"]): void =>
    printFigure(server.name, { name, value, unit });
  try {
    const term = await trio.term();
    return await withApiServerOn(trio.followers[0] ?? assert.fail("no follower"), tls, async (steady) => {
      const writer = new PodWriter(steady, tls.ca);
      const startedMs = performance.now();
      print("a pod", await writer.fill(options.pods), "B");
      print("storing the pods", (performance.now() - startedMs) / 1000, "s");
      const restarts: Restart[] = [];
      for (let run = 0; run < options.runs; run++) {
        await delay(settleMs);
        const measured = await restart(await trio.findLeader(), tls, writer, options.pods);
        print("ready", measured.readyMs, "ms");
        print(`p99 of ${measured.updatesMs.length} updates`, p99(measured.updatesMs), "ms");
        restarts.push(measured);
      }
      writer.close();
      print("RSS of the leader", trio.leader.rssBytes() / 2 ** 20, "MB");
      print("elections", (await trio.term()) - term, "");
      return restarts;
    });
  } finally {
    await trio.close();
  }
}

/** Updates are sent at a fixed rate, so that a stall delays all that fall into it and not only one. */
async function restart(member: Member, tls: Credentials, writer: PodWriter, pods: number): Promise<Restart> {
  const updates: Promise<unknown>[] = [];
  const updatesMs: number[] = [];
  const failures: unknown[] = [];
  const timer = setInterval(() => {
    const sentMs = performance.now();
    const update = writer.update().then(() => updatesMs.push(performance.now() - sentMs));
    updates.push(update.catch((error: unknown) => failures.push(error)));
  }, updateIntervalMs);
  const startedMs = performance.now();
  try {
    return await withApiServerOn(member, tls, async ({ call }) => {
      const readyMs = performance.now() - startedMs;
      clearInterval(timer);
      await Promise.all(updates);
      if (failures.length > 0) throw failures[0];
      const { body } = await call("GET", "/api/v1/pods?limit=1");
      assert.equal(JSON.parse(body).metadata.remainingItemCount, pods - 1, "the API server lacks pods");
      return { readyMs, updatesMs };
    });
  } finally {
    clearInterval(timer);
  }
}

function withApiServerOn<T>(member: Member, tls: Credentials, use: (server: ApiServer) => Promise<T>): Promise<T> {
  return withApiServer({ ...tls, url: `https://${member.endpoint}` }, use, apiServerFlags);
}

/** All but the addresses and the server's certificate. Source: kubernetes cmd/kubeadm/app/phases/etcd/local.go. */
function kubeadmFlags({ ca, certificate, key }: Credentials): readonly string[] {
  return [
    ...["--client-cert-auth=true", `--trusted-ca-file=${ca}`],
    ...["--peer-client-cert-auth=true", `--peer-trusted-ca-file=${ca}`],
    ...[`--peer-cert-file=${certificate}`, `--peer-key-file=${key}`],
    ...["--snapshot-count=10000", "--feature-gates=InitialCorruptCheck=true", "--watch-progress-notify-interval=5s"],
  ];
}

/** The keys are RSA-2048, as kubeadm's are. That matters, because an API server opens a connection for each resource. */
function makeCredentials(directory: string): Credentials {
  const authority = new OpensslAuthority(directory, "rsa");
  return { directory, ca: authority.certificate, ...authority.sign("node") };
}
