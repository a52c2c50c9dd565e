/** The kubeadm cluster on the machines: creates it as docs/operations/kubeadm.md says, and checks it after each step. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parse, stringify } from "yaml";
import { Page } from "../page.js";
import { archiveOf, componentImage, controlPlaneImages, firstVersion, goImage, pauseImage } from "./images.js";
import { Machine } from "./machine.js";
import { waitFor } from "./wait.js";
import { Writer } from "./writer.js";

export const page: Page = new Page("docs/operations/kubeadm.md", "docs/incidents/kubeadm.md");

export interface Shape {
  readonly size: 1 | 3;
  readonly etcd: "etcd-ts" | "go";
}

/** The release's image. */
export interface Image {
  readonly name: string;
  readonly file: string;
}

/** The part of kubeadm's ClusterConfiguration that procedures change. */
export interface Configuration {
  readonly etcd: { readonly local: Record<string, unknown> };
}

export type Procedure = (cluster: Cluster) => Promise<void>;

/** An API server that keeps serving may still wait for an election, and for a request that the old leader has lost. */
const pauseMsMax = 20_000;

export class Cluster {
  readonly machines: readonly [Machine, Machine, Machine];
  readonly image: Image;
  readonly writer: Writer = new Writer();
  readonly #joinFile: string;

  constructor(directory: string, image: Image) {
    this.machines = [new Machine(directory, 1), new Machine(directory, 2), new Machine(directory, 3)];
    this.image = image;
    this.#joinFile = join(directory, "join");
  }

  /** The machines that have a manifest of etcd. */
  get members(): readonly Machine[] {
    return this.machines.filter((machine) => machine.imageOf("etcd") !== undefined);
  }

  others(machine: Machine): readonly Machine[] {
    return this.members.filter((other) => other !== machine);
  }

  /** Goes on with the cluster that an earlier procedure has left if it has this shape, and else creates one. */
  async ensure(shape: Shape): Promise<void> {
    const fits = (machine: Machine): boolean =>
      machine.imageOf("etcd") === (shape.etcd === "go" ? goImage : this.image.name) &&
      machine.imageOf("kube-apiserver") === componentImage("kube-apiserver", firstVersion);
    if (this.members.length !== shape.size || !this.members.every(fits)) return this.create(shape);
    for (const machine of this.members) await this.#equip(machine);
    await this.verify();
  }

  /** Replaces any cluster by a new one. `local` is added to `etcd.local` of the page's configuration. */
  async create({ size, etcd }: Shape, local: object = {}): Promise<void> {
    await this.destroy();
    const [first, ...rest] = this.machines;
    await this.#equip(first);
    const example = parse(page.block("kind: ClusterConfiguration")) as Configuration;
    const configuration = {
      ...example,
      etcd: { local: { ...(etcd === "go" ? {} : example.etcd.local), ...local } },
      // No procedure needs Services or their names.
      dns: { disabled: true },
      proxy: { disabled: true },
    };
    first.write("kubeadm.yaml", stringify(configuration));
    await this.step(`kubeadm init with ${etcd}`, [], async () => {
      const output = await first.run(page.block("kubeadm init --config"));
      const printed = (flag: string): string => new RegExp(`--${flag} (\\S+)`).exec(output)?.[1] ?? assert.fail(output);
      const words = {
        TOKEN: printed("token"),
        HASH: printed("discovery-token-ca-cert-hash"),
        KEY: printed("certificate-key"),
      };
      this.useJoinCommand(page.block("kubeadm join", words));
    });
    for (const machine of rest.slice(0, size - 1)) await this.join(machine);
  }

  async join(machine: Machine): Promise<void> {
    await this.#equip(machine);
    await this.step(`${machine.name} joins`, this.members, () => machine.run(readFileSync(this.#joinFile, "utf8")));
  }

  /** From now on, machines join with this command. */
  useJoinCommand(command: string): void {
    writeFileSync(this.#joinFile, command);
  }

  async destroy(): Promise<void> {
    await this.writer.stop();
    this.writer.forget(() => true);
    await this.wipe(this.machines);
  }

  /** Stops the pods of these machines and deletes their data, without a word to the cluster. */
  async wipe(machines: readonly Machine[]): Promise<void> {
    // Without admin.conf, kubeadm does not wait for a cluster that may be broken.
    const script = `[ -e /etc/kubernetes ] || exit 0
      rm -f /etc/kubernetes/admin.conf
      kubeadm reset phase cleanup-node
      rm -rf /etc/kubernetes /var/lib/etcd* /var/backups/*`;
    await Promise.all(machines.map((machine) => machine.run(script)));
  }

  /** Does something, during which the API servers of `serving` must keep taking writes. Then it calls `verify`. */
  async step(name: string, serving: readonly Machine[], action: () => Promise<unknown>): Promise<void> {
    const startedAtMs = Date.now();
    try {
      await action();
      await this.verify();
    } catch (cause) {
      throw new Error(`${name}: ${cause instanceof Error ? cause.stack : cause}`);
    }
    const pauseMs = (machine: Machine): number => this.writer.pauseMsMax(machine, startedAtMs);
    const pauses = this.members.map((machine) => `${machine.name} ${(pauseMs(machine) / 1000).toFixed(1)} s`);
    const seconds = Math.round((Date.now() - startedAtMs) / 1000);
    console.log(
      `  ${name} (${seconds} s; ${this.writer.acknowledged.length} objects kept; longest pause: ${pauses.join(", ")})`,
    );
    for (const machine of serving)
      assert(pauseMs(machine) < pauseMsMax, `${name}: ${machine.name} has stopped serving`);
  }

  /**
   * Requires that the members are the voters of one cluster and run what their manifests say, that each API server takes
   * writes, and that each machine has every acknowledged object. It starts the writer if that is stopped.
   */
  async verify(): Promise<void> {
    const { members } = this;
    const names = members.map(({ name }) => name).join();
    const first = members[0] ?? assert.fail("no machine has a member");
    this.writer.start(this.machines, first.read("/etc/kubernetes/admin.conf"));
    await this.writer.progress(members);
    for (const machine of members) {
      await this.writer.audit(machine);
      const list = await machine.withClient((client) => client.cluster.memberList());
      assert.equal(
        list.members
          .map(({ name, isLearner }) => (isLearner ? "learner" : name))
          .sort()
          .join(),
        names,
      );
      const metric = machine.imageOf("etcd") === goImage ? '^etcd_server_version.*"3.6' : "^etcd_ts_quarantined 0";
      await machine.run(`curl --silent http://127.0.0.1:2381/metrics | grep '${metric}'`);
    }
  }

  leader(): Promise<Machine> {
    return waitFor("leader", async () => {
      for (const machine of this.members) {
        const status = await machine.withClient((client) => client.maintenance.status());
        if (status.leader === status.header.memberId) return machine;
      }
      return undefined;
    });
  }

  /** Runs the page's `kubectl edit` of the ConfigMap kubeadm-config, with `change` in place of a person. */
  async editConfiguration(change: (configuration: Configuration) => void): Promise<void> {
    const machine = this.members[0] ?? assert.fail("no machine has a member");
    const map = parse(await machine.run("kubectl --namespace kube-system get configmap kubeadm-config --output=yaml"));
    const configuration = parse(map.data.ClusterConfiguration) as Configuration;
    change(configuration);
    machine.write("edited.yaml", stringify({ ...map, data: { ClusterConfiguration: stringify(configuration) } }));
    await machine.run(`export KUBE_EDITOR="cp edited.yaml"\n${page.block("edit configmap kubeadm-config")}`);
  }

  /** Gives a machine the images, and the page's shell function. */
  async #equip(machine: Machine): Promise<void> {
    for (const image of [pauseImage, goImage, ...controlPlaneImages(firstVersion)])
      await machine.load(archiveOf(image));
    await this.prepare(machine);
  }

  /** Follows the page up to the creation of a cluster. */
  async prepare(machine: Machine): Promise<void> {
    await machine.load(this.image.file, `ln -sf "${this.image.file}" .\n${page.block("pinned=pinned")}`);
    machine.write(".bashrc", page.block("in_image()"));
  }
}
