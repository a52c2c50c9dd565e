/**
 * Kubernetes' own controllers and scheduler, on nodes that exist only as objects. A model of the kubelet reports a pod
 * as ready while a quorum of its StatefulSet would run, and runs the commands of Jobs.
 */

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type ApiServer, kubernetesProgram } from "../clients/kubernetes.js";
import { delay } from "../cluster/cluster.js";
import { type Container, environmentOf, type KubernetesObject } from "./objects.js";

export interface LivePod {
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly uid: string;
    readonly deletionTimestamp?: string;
    readonly labels: Readonly<Record<string, string>>;
  };
  readonly spec: { readonly nodeName?: string; readonly containers: readonly [Container] };
  readonly status: {
    readonly phase: string;
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

export const hasCondition = ({ status }: LivePod, type: string, value = "True"): boolean =>
  status.conditions?.some((each) => each.type === type && each.status === value) === true;

export class ControlPlane {
  /** The pods whose member does not work, as `NAMESPACE/NAME`. Neither does one whose image has the tag `bad`. */
  readonly broken: Set<string> = new Set();
  /** What the latest Job has printed. */
  jobOutput = "";
  readonly #server: ApiServer;
  readonly #directory: string;
  /** The most pods that have started in each namespace. A cluster has no more voters than that. */
  readonly #podsMax: Map<string, number> = new Map();
  #isRunning = true;

  constructor(server: ApiServer) {
    this.#server = server;
    this.#directory = dirname(server.kubeconfig);
  }

  async run(use: () => Promise<void>): Promise<void> {
    const { kubeconfig } = this.#server;
    const disabled = ["VolumeBinding", "VolumeZone"].map((name) => ({ name }));
    const scheduler = {
      apiVersion: "kubescheduler.config.k8s.io/v1",
      kind: "KubeSchedulerConfiguration",
      clientConnection: { kubeconfig },
      profiles: [{ plugins: { multiPoint: { disabled } } }],
    };
    const config = join(this.#directory, "scheduler.json");
    writeFileSync(config, JSON.stringify(scheduler));
    // The rollback check asks a pod through this program, with the pod's name as the fifth argument.
    const mock = '#!/bin/sh\ncase " $READY " in *" $5 "*) echo "$METRICS"; exit 0;; esac\nexit 1\n';
    writeFileSync(join(this.#directory, "timeout"), mock, { mode: 0o700 });
    const start = (name: string, ...flags: readonly string[]) =>
      spawn(kubernetesProgram(name), ["--secure-port=0", "--leader-elect=false", ...flags], { stdio: "ignore" });
    const controllers = "--controllers=statefulset,job,serviceaccount,garbagecollector";
    const children = [
      start("kube-controller-manager", `--kubeconfig=${kubeconfig}`, controllers),
      start("kube-scheduler", `--config=${config}`),
    ];
    const closed = children.map((child) => once(child, "close"));
    const kubelet = this.#kubelet();
    try {
      await Promise.race([use(), kubelet]);
    } finally {
      this.#isRunning = false;
      for (const child of children) child.kill("SIGKILL");
      await Promise.allSettled([...closed, kubelet]);
    }
  }

  async call<T>(...request: Parameters<ApiServer["call"]>): Promise<T> {
    const { status, body } = await this.#server.call(...request);
    assert(status < 300, body);
    return JSON.parse(body) as T;
  }

  async addNode(name: string, labels: Readonly<Record<string, string>>, cpu = "64"): Promise<void> {
    const node = await this.call<object>("POST", "/api/v1/nodes", {
      metadata: { name, labels: { "kubernetes.io/hostname": name, ...labels } },
      status: { capacity: { cpu, memory: `${cpu}Gi`, pods: "110" } },
    });
    // This removes the taint of a new node.
    await this.call("PUT", `/api/v1/nodes/${name}`, { ...node, spec: {} });
  }

  /** The members' pods, by ordinal. */
  async pods(namespace: string): Promise<readonly LivePod[]> {
    const path = `/api/v1/namespaces/${namespace}/pods?labelSelector=app=etcd`;
    return (await this.call<{ items: LivePod[] }>("GET", path)).items;
  }

  async #kubelet(): Promise<void> {
    for (; this.#isRunning; await delay(300)) {
      const { items } = await this.call<{ items: LivePod[] }>("GET", "/api/v1/pods");
      const maps = await this.call<{ items: LiveMap[] }>("GET", "/api/v1/configmaps?labelSelector=app=etcd");
      for (const map of maps.items) {
        const isHere = (pod: LivePod): boolean => pod.metadata.namespace === map.metadata.namespace;
        await this.#synchronise(
          items.filter((pod) => isHere(pod) && pod.spec.nodeName !== undefined),
          map,
        );
      }
    }
  }

  /** A request that loses against a controller's is made again in the next round. */
  async #synchronise(pods: readonly LivePod[], map: LiveMap): Promise<void> {
    const memberCount = pods.filter(
      ({ metadata, spec }) => metadata.labels["app"] === "etcd" && !/:bad$/.test(spec.containers[0].image),
    ).length;
    const podsMax = Math.max(memberCount, this.#podsMax.get(map.metadata.namespace) ?? 0);
    this.#podsMax.set(map.metadata.namespace, podsMax);
    const size = Math.min(podsMax, Number(map.data?.["cluster-size"]));
    const working = pods.filter(({ metadata, spec }) => {
      const isBroken =
        this.broken.has(`${metadata.namespace}/${metadata.name}`) || /:bad$/.test(spec.containers[0].image);
      return metadata.labels["app"] === "etcd" && metadata.deletionTimestamp === undefined && !isBroken;
    });
    const ready = working.length > size / 2 ? working : [];
    for (const pod of pods) {
      const { name, namespace, labels, deletionTimestamp } = pod.metadata;
      const path = `/api/v1/namespaces/${namespace}/pods/${name}`;
      const report = (status: object) => this.#server.call("PUT", `${path}/status`, { ...pod, status });
      if (deletionTimestamp !== undefined) {
        await this.#server.call("DELETE", `${path}?gracePeriodSeconds=0`);
      } else if (labels["app"] !== "etcd") {
        if (pod.status.phase === "Pending") await report({ phase: this.#runJob(pod, map, ready) });
      } else {
        const status = ready.includes(pod) ? "True" : "False";
        const conditions = [{ type: "Ready", status, lastTransitionTime: "2000-01-01T00:00:00Z" }];
        if (!hasCondition(pod, "Ready", status)) await report({ phase: "Running", conditions });
      }
    }
  }

  #runJob({ metadata, spec }: LivePod, map: LiveMap, ready: readonly LivePod[]): string {
    const [program = "", ...words] = spec.containers[0].command ?? [];
    const env = {
      ...environmentOf(spec.containers[0], { name: metadata.name, namespace: metadata.namespace }, [
        { ...map, kind: "ConfigMap" },
      ]),
      PATH: `${this.#directory}:/usr/bin:/bin`,
      METRICS: "etcd_network_known_peers{} 1\n".repeat(this.#podsMax.get(metadata.namespace) ?? 0),
      READY: ready.map((pod) => `${pod.metadata.name}.etcd-members`).join(" "),
    };
    const { status, stdout, stderr } = spawnSync(program, words, { env, encoding: "utf8" });
    this.jobOutput = stdout + stderr;
    return status === 0 ? "Succeeded" : "Failed";
  }
}

type LiveMap = KubernetesObject & { readonly metadata: { readonly namespace: string } };
