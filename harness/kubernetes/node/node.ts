/**
 * A Kubernetes of one node: the API server with etcd-ts as its store, the controllers, the scheduler, kube-proxy, CoreDNS,
 * and a kubelet with containerd, runc, a bridge and local volumes. It runs inside `runIsolated`, which also ends it.
 */

import assert from "node:assert/strict";
import { execFile, execFileSync, spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, openSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { kubeApiserver, kubernetesProgram, kubernetesVersion } from "../../clients/kubernetes.js";
import { linesOf } from "../../clients/libraries.js";
import { delay, until } from "../../cluster/cluster.js";
import { foreignPrograms, repository } from "../../repository.js";
import { helmProgram, prepareHelm } from "../helm.js";
import { OpensslAuthority } from "./certificates.js";
import { buildImage } from "./image.js";
import { containerdConfig, debianRoot, guestKubelet, keepPodLogs } from "./runtime.js";

/** The node's address on the pods' network. Pods reach DNS and the tests' servers there. */
export const nodeAddress = "10.9.0.1";
/** The limit of every wait. It allows for a machine that is busy with other work. */
export const patienceMs = 600_000;

const nodeAddresses = [nodeAddress, "fd09::1"];
const podNetworks = ["10.9.0.0/24", "fd09::/120"];
const condaPrefix = join(foreignPrograms, `kubernetes-node-${kubernetesVersion}`);
/** The directory of kubelet, kubeadm and kubectl. */
export const nodePrograms: string = join(condaPrefix, "bin");
const sandboxImage = "registry.example/pause:1";
const volumeCount = 120;
const token = "administrator";

export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  /** Both streams. */
  readonly output: string;
}

/** Fetches the programs of a node into tests/interop/bin. It installs nothing on the machine. */
export async function prepareNode(): Promise<void> {
  await prepareKubelet();
  await prepareHelm();
  await kubeApiserver.prepare();
}

/** The part of `prepareNode` that a node needs whose control plane runs in pods. */
export async function prepareKubelet(): Promise<void> {
  execFileSync("sh", [join(repository, "tests/interop/build.sh"), "containerd"], { stdio: "inherit" });
  if (existsSync(join(condaPrefix, "bin/kubelet"))) return;
  const packages = [`kubernetes-node=${kubernetesVersion}`, `kubernetes-client=${kubernetesVersion}`, "coredns=1.8.4"];
  await linesOf(["micromamba", "create", "-y", "-q", "-p", condaPrefix, "-c", "conda-forge", ...packages]);
}

export class KubernetesNode {
  readonly directory: string;
  readonly #environment: Readonly<Record<string, string>>;
  /** The first of the node's programs that has ended. */
  #failure: string | undefined;

  constructor(directory: string) {
    this.directory = directory;
    const programs = [nodePrograms, kubernetesProgram(""), join(debianRoot, "usr/bin"), join(debianRoot, "usr/sbin")];
    this.#environment = {
      PATH: [join(directory, "bin"), ...programs, process.env["PATH"]].join(":"),
      LD_LIBRARY_PATH: join(debianRoot, "libraries"),
      HOME: directory,
      TMPDIR: join(directory, "tmp"),
      KUBECONFIG: this.kubeconfigFor("default"),
    };
  }

  /** `etcd` is the program that stores the API server's objects. */
  async start(etcd: string): Promise<void> {
    for (const name of ["bin", "cni", "logs", "pod-logs", "tmp"]) mkdirSync(this.#path(name));
    await this.run(`ln -s "${helmProgram}" bin/helm`);
    await this.#startNetwork();
    const config = containerdConfig({ root: this.#path("containerd"), networks: this.#path("cni"), sandboxImage });
    this.#spawn("containerd", { config: this.#write("containerd.toml", config) });
    await this.#startControlPlane(etcd);
    await this.#waitFor("containerd", "ctr version");
    await this.addImage(sandboxImage, 'FROM base\nCMD ["sleep", "infinity"]', this.directory);
    this.#startKubelet();
    await this.#addVolumes();
    await this.#waitFor("ready node", "kubectl wait node/node --for=condition=Ready --timeout=5s");
    setInterval(() => keepPodLogs(this.#path("pod-logs"), this.#path("logs")), 1000).unref();
  }

  async addImage(name: string, dockerfile: string, context: string): Promise<void> {
    const file = this.#path("image.tar");
    buildImage(file, name, dockerfile, context);
    await this.run(`ctr --namespace=k8s.io images import "${file}"`);
    rmSync(file);
  }

  /** The path of a client's configuration with this default namespace. */
  kubeconfigFor(namespace: string): string {
    const cluster = { server: "https://127.0.0.1:6443", "certificate-authority": this.#path("ca.crt") };
    return this.#write(`${namespace}.kubeconfig`, {
      clusters: [{ name: "own", cluster }],
      users: [{ name: "own", user: { token } }],
      contexts: [{ name: "own", context: { cluster: "own", user: "own", namespace } }],
      "current-context": "own",
    });
  }

  /** Runs shell commands with kubectl and Helm, up to the first that fails. */
  attempt(
    script: string,
    cwd: string = this.directory,
    variables: Readonly<Record<string, string>> = {},
  ): Promise<Outcome> {
    assert.equal(this.#failure, undefined);
    const options = { cwd, env: { ...this.#environment, ...variables }, timeout: 2 * patienceMs, maxBuffer: 2 ** 26 };
    return new Promise((resolve) => {
      execFile("sh", ["-ec", script], options, (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : Number(error.code) || -1, stdout, output: stdout + stderr }),
      );
    });
  }

  async run(script: string): Promise<string> {
    const { code, stdout, output } = await this.attempt(script);
    assert.equal(code, 0, `${script}\n${output}`);
    return stdout;
  }

  async #startNetwork(): Promise<void> {
    await this.run(`
      hostname node
      ip link set lo up
      ip link add cni0 address 02:00:00:00:00:01 type bridge
      ip address add ${nodeAddresses[0]}/24 dev cni0
      ip address add ${nodeAddresses[1]}/120 dev cni0 nodad
      ip link set cni0 up
      ip route add default dev cni0
      ip -6 route add default dev cni0
      echo 1 >/proc/sys/net/ipv4/ip_forward
      echo 1 >/proc/sys/net/ipv6/conf/all/forwarding`);
    const ipam = {
      type: "host-local",
      ranges: podNetworks.map((subnet) => [{ subnet }]),
      routes: nodeAddresses.map((gw, i) => ({ dst: ["0.0.0.0/0", "::/0"][i], gw })),
    };
    const plugins = [{ type: "bridge", bridge: "cni0", hairpinMode: true, ipam }];
    this.#write("cni/pods.conflist", { cniVersion: "0.4.0", name: "pods", plugins });
  }

  async #startControlPlane(etcd: string): Promise<void> {
    const { certificate, key } = new OpensslAuthority(this.directory).sign("api-server");
    this.#spawn(etcd, { "data-dir": this.#path("store") });
    await this.#waitFor("store", `"${etcd}ctl" endpoint health`);
    this.#spawn("kube-apiserver", {
      "etcd-servers": "http://127.0.0.1:2379",
      "bind-address": "127.0.0.1",
      "advertise-address": nodeAddress,
      "endpoint-reconciler-type": "none",
      "tls-cert-file": certificate,
      "tls-private-key-file": key,
      "token-auth-file": this.#write("tokens.csv", `${token},admin,1,system:masters\n`),
      "service-account-issuer": "https://localhost",
      "service-account-key-file": certificate,
      "service-account-signing-key-file": key,
      "service-cluster-ip-range": "10.96.0.0/16,fd96::/112",
      "kubelet-preferred-address-types": "InternalIP",
    });
    await this.#waitFor("API server", "kubectl get --raw /readyz");
    const kubeconfig = this.kubeconfigFor("default");
    const common = { kubeconfig, "leader-elect": false, "secure-port": 0 };
    this.#spawn("kube-controller-manager", { ...common, "flex-volume-plugin-dir": this.#path("flex") });
    this.#spawn("kube-scheduler", common);
    this.#spawn("kube-proxy", {
      kubeconfig,
      "proxy-mode": "nftables",
      "cluster-cidr": podNetworks.join(),
      // With 0, kube-proxy leaves the machine's settings as they are.
      "conntrack-max-per-core": 0,
      "conntrack-tcp-timeout-established": 0,
      "conntrack-tcp-timeout-close-wait": 0,
      "oom-score-adj": 0,
    });
    // As kubeadm configures it, names are cached for 30 seconds.
    const zone = `kubernetes cluster.local in-addr.arpa ip6.arpa {\nkubeconfig ${kubeconfig} own\nttl 30\n}`;
    this.#spawn("coredns", { conf: this.#write("Corefile", `.:53 {\nbind ${nodeAddress}\n${zone}\ncache 30\n}\n`) });
  }

  #startKubelet(): void {
    const config = this.#write("kubelet.json", {
      apiVersion: "kubelet.config.k8s.io/v1beta1",
      kind: "KubeletConfiguration",
      containerRuntimeEndpoint: "unix:///run/containerd/containerd.sock",
      authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
      authorization: { mode: "AlwaysAllow" },
      clusterDNS: [nodeAddress],
      clusterDomain: "cluster.local",
      resolvConf: this.#write("resolv.conf", ""),
      podLogsDir: this.#path("pod-logs"),
      volumePluginDir: this.#path("flex"),
      ...guestKubelet,
    });
    this.#spawn("kubelet", { config, kubeconfig: this.kubeconfigFor("default"), "node-ip": nodeAddresses.join() });
  }

  /** Each volume is used once: after its claim is deleted, it is not bound again. */
  async #addVolumes(): Promise<void> {
    const storageClass = {
      apiVersion: "storage.k8s.io/v1",
      kind: "StorageClass",
      metadata: { name: "local", annotations: { "storageclass.kubernetes.io/is-default-class": "true" } },
      provisioner: "kubernetes.io/no-provisioner",
    };
    const anyNode = { matchExpressions: [{ key: "kubernetes.io/hostname", operator: "Exists" }] };
    const volumes = Array.from({ length: volumeCount }, (_, i) => {
      const path = this.#path(`volumes/${i}`);
      mkdirSync(path, { recursive: true });
      const spec = {
        storageClassName: "local",
        capacity: { storage: "10Gi" },
        accessModes: ["ReadWriteOnce"],
        local: { path },
        nodeAffinity: { required: { nodeSelectorTerms: [anyNode] } },
      };
      return { apiVersion: "v1", kind: "PersistentVolume", metadata: { name: `volume-${i}` }, spec };
    });
    const list = this.#write("volumes.json", { apiVersion: "v1", kind: "List", items: [storageClass, ...volumes] });
    await this.run(`kubectl create --validate=false --filename="${list}"`);
  }

  #spawn(program: string, flags: Readonly<Record<string, string | number | boolean>>): void {
    const name = program.replace(/.*\//, "");
    const log = openSync(this.#path(`logs/${name}.log`), "a");
    const words = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    const child = spawn(program, words, { env: this.#environment, stdio: ["ignore", log, log] });
    closeSync(log);
    child.on("exit", (code, signal) => {
      this.#failure ??= `${name} has ended with ${signal ?? code}; see ${name}.log`;
    });
  }

  async #waitFor(what: string, script: string): Promise<void> {
    await until(
      what,
      patienceMs,
      async () => (await this.attempt(script)).code === 0 || delay(1000).then(() => undefined),
    );
  }

  #write(name: string, content: string | object): string {
    writeFileSync(this.#path(name), typeof content === "string" ? content : JSON.stringify(content), { mode: 0o600 });
    return this.#path(name);
  }

  #path(name: string): string {
    return join(this.directory, name);
  }
}
