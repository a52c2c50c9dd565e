/**
 * What Kubernetes does for a StatefulSet whose pods are managed in parallel: it keeps the pods there, gives each new one
 * a new address under its old name, and replaces outdated ones from the highest ordinal down, while all are ready.
 */

import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../cluster/cluster.js";
import type { Host, Network } from "../cluster/network.js";
import type { MockDns } from "../network/mock-dns.js";
import { type KubernetesObject, type StatefulSet, statefulSetIn } from "./objects.js";
import { Pod } from "./pod.js";

export interface Surroundings {
  readonly network: Network;
  readonly dns: MockDns;
  readonly nameServer: string;
  readonly directory: string;
  /** Directories of programs, by the name of the image. */
  readonly images: Readonly<Record<string, string>>;
  /** Names resolve to IPv6 addresses only. */
  readonly isIpv6?: boolean;
  /** Starts what runs beside a pod on its host, and returns a function that ends it. */
  readonly beside?: (host: Host) => () => void;
}

export const namespace = "default";
const settleMs = 300_000;

export class MockStatefulSet {
  readonly #surroundings: Surroundings;
  readonly #pods = new Map<number, Pod>();
  readonly #cleanUps = new Map<Pod, () => void>();
  #objects: readonly KubernetesObject[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(surroundings: Surroundings) {
    this.#surroundings = surroundings;
  }

  get pods(): readonly Pod[] {
    return [...this.#pods].sort(([a], [b]) => a - b).map(([, pod]) => pod);
  }

  /** Objects that are not named stay. So do Secrets, which the chart looks up before it generates them. */
  apply(objects: readonly KubernetesObject[]): void {
    const id = ({ kind, metadata }: KubernetesObject): string => `${kind}/${metadata.name}`;
    const all = [...this.#objects, ...objects, ...this.#objects.filter(({ kind }) => kind === "Secret")];
    this.#objects = [...new Map(all.map((object) => [id(object), object])).values()];
    for (const pod of this.pods) if (!pod.isDeleted) pod.project(this.#objects);
    this.#timer ??= setInterval(() => this.#reconcile(), 200);
  }

  /** Waits until all pods are current, and the first `count` are ready. */
  async settled(count: number): Promise<void> {
    await until("ready pods", settleMs, async () => (this.#isSteady(0, count) && !this.#outdated()) || undefined);
  }

  /** The pod is created again afterwards. */
  async delete(pod: Pod, signal: "SIGTERM" | "SIGKILL", { withVolume = false } = {}): Promise<void> {
    const { dns, directory } = this.#surroundings;
    await pod.delete(signal);
    this.#cleanUps.get(pod)?.();
    this.#cleanUps.delete(pod);
    dns.names.delete(this.#nameOf(pod.name));
    // Packets to its address vanish from now on.
    execFileSync("ip", ["-n", pod.host.name, "link", "set", "eth0", "down"]);
    if (withVolume) rmSync(join(directory, "volumes", pod.name), { recursive: true, force: true });
    for (const [ordinal, each] of this.#pods) if (each === pod) this.#pods.delete(ordinal);
  }

  /** Deletes the pods until the next `apply`. */
  async uninstall(signal: "SIGTERM" | "SIGKILL", options: { readonly withVolume?: boolean } = {}): Promise<void> {
    clearInterval(this.#timer);
    this.#timer = undefined;
    await Promise.all(this.pods.map((pod) => this.delete(pod, signal, options)));
  }

  get #set(): StatefulSet {
    return statefulSetIn(this.#objects);
  }

  #nameOf(pod: string): string {
    return `${pod}.${this.#set.spec.serviceName}.${namespace}.svc.cluster.local`;
  }

  #isSteady(forMs: number, count?: number): boolean {
    const isReady = ({ readySince }: Pod): boolean =>
      readySince !== undefined && performance.now() - readySince >= forMs;
    return this.#pods.size === this.#set.spec.replicas && this.pods.slice(0, count).every(isReady);
  }

  #outdated(): Pod | undefined {
    return this.pods.findLast(({ spec }) => JSON.stringify(spec) !== JSON.stringify(this.#set.spec.template.spec));
  }

  #reconcile(): void {
    const { replicas, minReadySeconds = 0 } = this.#set.spec;
    for (let ordinal = 0; ordinal < replicas; ordinal++) if (!this.#pods.has(ordinal)) this.#create(ordinal);
    for (const [ordinal, pod] of this.#pods)
      if (ordinal >= replicas && !pod.isDeleted) void this.delete(pod, "SIGTERM");
    const outdated = this.#outdated();
    if (outdated !== undefined && this.#isSteady(minReadySeconds * 1000)) void this.delete(outdated, "SIGTERM");
  }

  #create(ordinal: number): void {
    const { network, dns, nameServer, directory, images, isIpv6, beside } = this.#surroundings;
    const { spec } = this.#set.spec.template;
    const name = `${this.#set.metadata.name}-${ordinal}`;
    const image = images[spec.containers[0].image];
    if (image === undefined) throw new Error(`there is no image ${spec.containers[0].image}`);
    const host = network.addHost();
    const address = isIpv6 ? `fd00::${host.address.split(".")[3]}` : host.address;
    if (isIpv6) execFileSync("ip", ["-n", host.name, "address", "add", `${address}/64`, "dev", "eth0", "nodad"]);
    dns.names.set(this.#nameOf(name), { addresses: [address] });
    const pod = new Pod({ name, namespace, spec, objects: this.#objects, host, nameServer, directory, image });
    this.#pods.set(ordinal, pod);
    if (beside !== undefined) this.#cleanUps.set(pod, beside(host));
    pod.start();
  }
}
