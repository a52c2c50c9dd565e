/**
 * A pod without a container engine: its command runs on a host of `Network`, with its own host name, /etc and volume.
 * Like the kubelet, it restarts the process when that ends or fails its liveness probe.
 */

import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, cpSync, existsSync, mkdirSync, openSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { delay } from "../cluster/cluster.js";
import type { Host } from "../cluster/network.js";
import { environmentOf, filesOf, type KubernetesObject, type PodSpec, type Probe } from "./objects.js";

export interface PodOptions {
  readonly name: string;
  readonly namespace: string;
  readonly spec: PodSpec;
  readonly objects: readonly KubernetesObject[];
  readonly host: Host;
  readonly nameServer: string;
  /** Of all pods: it holds the volumes and the logs, which outlive them. */
  readonly directory: string;
  /** The directory with the programs of the pod's image. */
  readonly image: string;
}

const graceMs = 30_000;
const restartMs = 2000;
const probeMs = 1000;
/** The host's own namespaces end with the process, and the mounts with them. */
const enter = `hostname "$0" && mount --bind "$1" /var/lib && mount --bind "$2" /etc && shift 2 && exec env -i "$@"`;

export class Pod {
  readonly name: string;
  readonly spec: PodSpec;
  readonly host: Host;
  /** Since when the readiness probe has succeeded. */
  readySince: number | undefined;
  /** How each process ended that was not asked to. */
  readonly exits: string[] = [];
  /** A process gets those that are there when it starts. */
  readonly annotations: Map<string, string> = new Map();
  isDeleted = false;
  readonly #options: PodOptions;
  readonly #root: string;
  #child: ChildProcess | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(options: PodOptions) {
    this.#options = options;
    this.name = options.name;
    this.spec = options.spec;
    this.host = options.host;
    this.#root = join(options.directory, options.host.name);
  }

  start(): void {
    const { namespace, nameServer, objects, directory, name } = this.#options;
    const claim = this.spec.containers[0].volumeMounts.find((mount) => mount.name === "data");
    assert.equal(claim?.mountPath, "/var/lib/etcd");
    for (const path of [join(directory, "volumes", name, "etcd"), join(this.#root, "etc"), join(this.#root, "tmp")]) {
      mkdirSync(path, { recursive: true });
    }
    for (const path of ["/etc/ld.so.cache", "/etc/passwd"].filter(existsSync)) cpSync(path, this.#root + path);
    const search = `${namespace}.svc.cluster.local svc.cluster.local cluster.local`;
    writeFileSync(join(this.#root, "etc/resolv.conf"), `nameserver ${nameServer}\nsearch ${search}\noptions ndots:5\n`);
    writeFileSync(join(this.#root, "etc/hosts"), "127.0.0.1 localhost\n");
    this.project(objects);
    this.#running = this.#run();
  }

  /** Brings the files of ConfigMaps and Secrets up to date. */
  project(objects: readonly KubernetesObject[]): void {
    for (const [path, content] of filesOf(this.spec, objects)) {
      assert(path.startsWith("/etc/"), path);
      mkdirSync(dirname(this.#root + path), { recursive: true });
      writeFileSync(`${this.#root}/next`, content);
      renameSync(`${this.#root}/next`, this.#root + path);
    }
  }

  /** As `kubectl exec`. */
  exec(...command: readonly string[]): Promise<{ readonly code: number; readonly output: string }> {
    const [program = "", ...words] = this.#inside(command);
    return new Promise((resolve) => {
      execFile(program, words, (error, out, log) => resolve({ code: Number(error?.code ?? 0), output: out + log }));
    });
  }

  /** Ends the process, which is then started again in this pod. */
  async restart(): Promise<void> {
    const child = this.#child;
    assert(child !== undefined);
    child.kill();
    await once(child, "exit");
    this.exits.pop();
  }

  /** SIGKILL stands for the loss of its node. */
  async delete(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    this.isDeleted = true;
    this.readySince = undefined;
    this.#child?.kill(signal);
    const timer = setTimeout(() => this.#child?.kill("SIGKILL"), graceMs);
    await this.#running;
    clearTimeout(timer);
    rmSync(this.#root, { recursive: true, force: true });
  }

  #inside(command: readonly string[]): readonly string[] {
    const { name, directory, image, objects } = this.#options;
    const variables = {
      PATH: `${image}:${dirname(process.execPath)}:/usr/bin:/bin`,
      // This repository may lie in /tmp, so the pod's is not mounted there.
      TMPDIR: join(this.#root, "tmp"),
      ...environmentOf(this.spec.containers[0], { ...this.#options, annotations: this.annotations }, objects),
    };
    return [
      ...[...this.host.command, "unshare", "--mount", "--uts", "sh", "-c", enter],
      ...[name, join(directory, "volumes", name), join(this.#root, "etc")],
      ...Object.entries(variables).map((pair) => pair.join("=")),
      ...command,
    ];
  }

  async #run(): Promise<void> {
    while (!this.isDeleted) {
      const [program = "", ...words] = this.#inside(this.spec.containers[0].command ?? ["etcd"]);
      const log = openSync(join(this.#options.directory, `${this.name}.log`), "a");
      const child = spawn(program, words, { stdio: ["ignore", log, log] });
      closeSync(log);
      this.#child = child;
      void this.#probe(child);
      const [code, signal] = await once(child, "exit");
      this.#child = undefined;
      this.readySince = undefined;
      if (this.isDeleted) return;
      this.exits.push(String(signal ?? code));
      await delay(restartMs);
    }
  }

  async #probe(child: ChildProcess): Promise<void> {
    const { livenessProbe, readinessProbe } = this.spec.containers[0];
    const { periodSeconds = 10, failureThreshold = 3 } = livenessProbe;
    const isCurrent = (): boolean => this.#child === child && !this.isDeleted;
    let aliveAt: number | undefined;
    while (isCurrent()) {
      const [isAlive, isReady] = await Promise.all([this.#passes(livenessProbe), this.#passes(readinessProbe)]);
      const now = performance.now();
      if (isCurrent()) this.readySince = isReady ? (this.readySince ?? now) : undefined;
      // Until its first success, the startup probe would be in charge.
      if (isAlive) aliveAt = now;
      if (now - (aliveAt ?? now) > periodSeconds * failureThreshold * 1000) child.kill("SIGKILL");
      await delay(probeMs);
    }
  }

  async #passes({ httpGet, timeoutSeconds = 1 }: Probe): Promise<boolean> {
    const port = this.spec.containers[0].ports.find(({ name }) => name === httpGet.port)?.containerPort;
    const signal = AbortSignal.timeout(timeoutSeconds * 1000);
    try {
      const response = await fetch(`http://${this.host.address}:${port}${httpGet.path}`, { signal });
      await response.text();
      return response.ok;
    } catch {
      return false;
    }
  }
}
