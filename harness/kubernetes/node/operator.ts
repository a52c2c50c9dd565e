/**
 * Somebody who follows the manual's pages on the chart in a namespace of their own. The commands are read from them,
 * so a command that is wrong there fails here.
 */

import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { EtcdClient } from "@etcd-ts/client";
import { parse } from "yaml";
import { s3Environment } from "../../backups/mock-s3.js";
import { delay, until } from "../../cluster/cluster.js";
import { Page } from "../page.js";
import { OpensslAuthority } from "./certificates.js";
import { type KubernetesNode, type Outcome, patienceMs } from "./node.js";
import { type Access, clientAt, Writer } from "./writer.js";

/** An unpacked release archive, whose image the node has. */
export interface Archive {
  readonly directory: string;
  readonly version: string;
}

export interface Pod {
  readonly name: string;
  readonly uid: string;
  readonly address: string;
  readonly image: string;
  readonly isReady: boolean;
  readonly restarts: number;
}

interface PodObject {
  readonly metadata: { readonly name: string; readonly uid: string; readonly deletionTimestamp?: string };
  readonly spec: { readonly containers: readonly [{ readonly image: string }] };
  readonly status: {
    readonly podIP?: string;
    readonly containerStatuses?: readonly [{ readonly ready: boolean; readonly restartCount: number }];
  };
}

/** With the chart's default request, two cores would take only four pods. */
export const smallRequest = { resources: { requests: { cpu: "100m" } } };

/** The manual's name for the image. */
export const imageRepository = "registry.example/etcd-ts";

const manual = new Page(
  "docs/operations/kubernetes.md",
  "docs/operations/kubernetes-security.md",
  "docs/operations/move-from-bitnami.md",
  "docs/incidents/kubernetes.md",
);

export class Operator {
  readonly namespace: string;
  readonly writer: Writer = new Writer();
  readonly authority: OpensslAuthority;
  readonly peerAuthority: OpensslAuthority;
  readonly backupUrl: string;
  readonly #node: KubernetesNode;
  readonly #directory: string;
  readonly #kubeconfig: string;
  #access: Access = {};

  constructor(node: KubernetesNode, namespace: string, backupUrl: string) {
    this.namespace = namespace;
    this.backupUrl = backupUrl;
    this.#node = node;
    this.#directory = join(node.directory, "namespaces", namespace);
    this.#kubeconfig = node.kubeconfigFor(namespace);
    mkdirSync(this.#directory, { recursive: true });
    this.authority = new OpensslAuthority(this.#directory);
    this.peerAuthority = new OpensslAuthority(this.#directory, "ec", "peer-ca");
  }

  /** From now on, `deploy/` in commands is that of this archive. */
  unpack({ directory }: Archive): void {
    rmSync(join(this.#directory, "deploy"), { force: true });
    symlinkSync(join(directory, "deploy"), join(this.#directory, "deploy"));
  }

  write(file: string, content: string): void {
    writeFileSync(join(this.#directory, file), content);
  }

  /** Runs shell commands, and records them with their output in the namespace's log. */
  async attempt(script: string): Promise<Outcome> {
    const startedAt = new Date().toISOString();
    const outcome = await this.#quietly(script);
    this.#record(`${startedAt}\n${script.trim().replace(/^ */gm, "$ ")}\n${outcome.output}`);
    return outcome;
  }

  /** Fails if a command fails. */
  async run(script: string): Promise<string> {
    const { code, stdout, output } = await this.attempt(script);
    assert.equal(code, 0, `${script}\n${output}`);
    return stdout;
  }

  /** The manual's code block that contains `text`, with the words of the example replaced by those of this case. */
  commands(text: string, replacements: Readonly<Record<string, string>> = {}): string {
    return manual.block(text, replacements);
  }

  follow(text: string, replacements: Readonly<Record<string, string>> = {}): Promise<string> {
    return this.run(this.commands(text, replacements));
  }

  /** Installs the chart with the manual's Secrets and values, which turn on TLS, authentication and backups. */
  async install(archive: Archive, values: object = {}): Promise<void> {
    this.unpack(archive);
    this.authority.sign("server", [`etcd.${this.namespace}.svc`, `*.etcd-members.${this.namespace}.svc`]);
    this.peerAuthority.sign("peer", ["*.etcd-members"]);
    const credentials = Object.entries(s3Environment).map((pair) => pair.join("="));
    this.write("s3.env", credentials.join("\n"));
    await this.follow("--from-env-file=s3.env");
    const example = parse(
      this.commands("credentialsSecret: s3", { "s3://backups/prod?region=eu-west-1": this.backupUrl }),
    );
    this.write("values.yaml", JSON.stringify({ ...example, ...smallRequest, ...values }));
    await this.follow("helm install etcd deploy/helm --values");
    await this.logIn();
  }

  /** From now on, clients use TLS and the password that the chart has generated. */
  async logIn(): Promise<void> {
    const { certificate: certFile, key: keyFile } = this.authority.sign("client");
    this.#access = {
      tls: { caFile: this.authority.certificate, certFile, keyFile, serverName: `etcd.${this.namespace}.svc` },
      credentials: { username: "root", password: await this.follow("base64decode") },
    };
  }

  /**
   * Does something, and then requires that the first `size` pods are the voters of one cluster, that it takes writes, and
   * that each of them has every acknowledged write.
   */
  async step(name: string, size: number, action: () => Promise<unknown>): Promise<void> {
    const startedMs = performance.now();
    this.#record(`==== ${name}\n`);
    try {
      await action();
      await this.#verify(size);
    } catch (cause) {
      await this.attempt("kubectl get pods,persistentvolumeclaims --output=wide; kubectl events");
      throw new Error(`${name}: ${cause instanceof Error ? cause.message : cause}`);
    }
    const seconds = Math.round((performance.now() - startedMs) / 1000);
    console.log(`  ${this.namespace}: ${name} (${seconds} s; ${this.writer.summary()})`);
  }

  async startWriter(): Promise<void> {
    this.writer.start(await this.run("kubectl get service etcd --output=jsonpath={.spec.clusterIP}"), this.#access);
  }

  /** The members' pods, by ordinal. */
  async pods(): Promise<readonly Pod[]> {
    const { code, stdout, output } = await this.#quietly("kubectl get pods --selector=app=etcd --output=json");
    assert.equal(code, 0, output);
    return (JSON.parse(stdout) as { items: PodObject[] }).items.map(({ metadata, spec, status }) => ({
      name: metadata.name,
      uid: metadata.uid,
      address: status.podIP ?? "",
      image: spec.containers[0].image,
      isReady: metadata.deletionTimestamp === undefined && status.containerStatuses?.[0].ready === true,
      restarts: status.containerStatuses?.[0].restartCount ?? 0,
    }));
  }

  /** Waits until `ask` gives something other than undefined or false. */
  waitFor<T>(what: string, ask: () => Promise<T | undefined | false>): Promise<T> {
    return until(what, patienceMs, async () => (await ask()) || delay(3000).then(() => undefined));
  }

  async withClient<T>({ address }: Pod, use: (client: EtcdClient) => Promise<T>): Promise<T> {
    const client = clientAt(address, this.#access);
    try {
      return await use(client);
    } finally {
      client.close();
    }
  }

  leader(): Promise<Pod> {
    return this.waitFor("leader", async () => {
      for (const pod of await this.pods()) {
        const status = await this.withClient(pod, (client) => client.maintenance.status()).catch(() => undefined);
        if (status !== undefined && status.leader === status.header.memberId) return pod;
      }
      return undefined;
    });
  }

  /** Waits until doctor finds nothing. A test machine's disk may really be slow. */
  async expectHealthy(): Promise<string> {
    const doctor = this.commands(this.#access.credentials ? "etcdctl doctor --user" : "-- etcdctl doctor\n");
    return this.waitFor("healthy report of doctor", async () => {
      const { output } = await this.attempt(doctor);
      const findings = output.match(/^\[(warning|critical)\] +(?!disk| ).*/gm) ?? [];
      return /^\[ok\] +size:/m.test(output) && findings.length === 0 && output;
    });
  }

  async uninstall(): Promise<void> {
    await this.writer.stop();
    await this.run(`kubectl delete namespace ${this.namespace} --wait=false`);
  }

  async #verify(size: number): Promise<void> {
    const names = Array.from({ length: size }, (_, ordinal) => `etcd-${ordinal}`);
    const pods = await this.waitFor(`cluster of ${names}`, async () => {
      const ready = (await this.pods()).filter(({ isReady }) => isReady);
      if (ready.map(({ name }) => name).join() !== names.join()) return undefined;
      const list = await this.withClient(ready[0] as Pod, (client) => client.cluster.memberList()).catch(
        () => undefined,
      );
      const voters = list?.members.map(({ name, isLearner }) => (isLearner ? "learner" : name));
      return voters?.sort().join() === names.join() && ready;
    });
    if (!this.writer.isRunning) await this.startWriter();
    await this.writer.progress();
    const clusters = new Set<bigint>();
    for (const pod of pods) clusters.add(await this.withClient(pod, (client) => this.writer.audit(pod.name, client)));
    assert.equal(clusters.size, 1, "the pods belong to different clusters");
    await this.run("kubectl get pods");
  }

  #quietly(script: string): Promise<Outcome> {
    return this.#node.attempt(script, this.#directory, { KUBECONFIG: this.#kubeconfig });
  }

  #record(text: string): void {
    appendFileSync(join(this.#node.directory, "logs", `${this.namespace}.commands.log`), `${text}\n`);
  }
}
