/** The rendered chart, run as processes under load. Nothing but Kubernetes' own steps is done to the members. */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { MockS3, s3Environment } from "../backups/mock-s3.js";
import { Authority } from "../certificates/authority.js";
import { delay, until } from "../cluster/cluster.js";
import type { Host } from "../cluster/network.js";
import { manifestPath, render } from "./helm.js";
import { environmentOf, jobIn, type KubernetesObject, objectsIn, secret } from "./objects.js";
import type { Pod } from "./pod.js";
import { MockStatefulSet, namespace, type Surroundings } from "./stateful-set.js";
import { Writers } from "./writers.js";

export interface ScenarioOptions extends Surroundings {
  /** deploy/kubernetes.yaml of the last release. */
  readonly earlierManifest: string;
  passed(step: string): void;
}

/** Does something, and waits until the cluster has settled at `size` members and has lost nothing. */
type Step = (name: string, size: number, action: () => unknown) => Promise<void>;

const rendered = async (values: object): Promise<readonly KubernetesObject[]> => objectsIn(await render(values));

const joinToken = secret("etcd-join", { token: "0123456789abcdef0123456789abcdef" });

/** The objects as the chart 1.0.0 had them, which gave the cluster no name. */
const unnamed = (manifest: string): readonly KubernetesObject[] =>
  objectsIn(manifest.replace(/^.*ETCD_INITIAL_CLUSTER_TOKEN.*\n/m, ""));

async function withCluster(
  options: ScenarioOptions,
  client: ConstructorParameters<typeof Writers>[1],
  use: (set: MockStatefulSet, step: Step, writers: Writers) => Promise<void>,
): Promise<void> {
  const set = new MockStatefulSet(options);
  const writers = new Writers(set, client);
  const step: Step = async (name, size, action) => {
    const startedMs = performance.now();
    try {
      await action();
      await set.settled(size);
      const outcome = await writers.verify(size);
      for (const pod of set.pods.slice(0, size)) assert.deepEqual(pod.exits, [], `${pod.name} has crashed`);
      options.passed(`${name} (${Math.round((performance.now() - startedMs) / 1000)} s; ${outcome})`);
    } catch (error) {
      throw new Error(`${name}: ${error}`);
    }
  };
  try {
    await use(set, step, writers);
  } finally {
    await writers.close();
    await set.uninstall("SIGKILL");
  }
}

async function leaderOf(set: MockStatefulSet, writers: Writers): Promise<Pod> {
  return until("leader", 60_000, async () => {
    for (const pod of set.pods) {
      const status = await writers
        .clientOf(pod)
        .maintenance.status()
        .catch(() => undefined);
      if (status !== undefined && status.leader === status.header.memberId) return pod;
    }
    return undefined;
  });
}

/** The command of the chart's notes. A test machine's disk may really be slow. */
async function expectHealthy(set: MockStatefulSet, ...flags: readonly string[]): Promise<void> {
  const { output } = await (set.pods[0] as Pod).exec("etcdctl", "doctor", ...flags);
  assert.match(output, /^\[ok\] +size: Membership is automatic/m);
  assert.doesNotMatch(output, /^\[(warning|critical)\] +(?!disk| )/m);
}

function lifecycle(options: ScenarioOptions): Promise<void> {
  return withCluster(options, {}, async (set, step, writers) => {
    const all = (signal: "SIGTERM" | "SIGKILL") => Promise.all(set.pods.map((pod) => set.delete(pod, signal)));
    const scale = async (values: object): Promise<void> => set.apply(await rendered(values));
    await step("install", 3, () => scale({}));
    await expectHealthy(set);
    const [first] = set.pods;
    await step("scale to 5", 5, () => scale({ replicas: 5 }));
    await step("scale to 3", 3, () => scale({ replicas: 3 }));
    assert.equal(set.pods[0], first, "scaling must restart no pod");
    await step("wipe the leader's volume", 3, async () =>
      set.delete(await leaderOf(set, writers), "SIGKILL", { withVolume: true }),
    );
    await step("lose all pods, and so change all addresses", 3, () => all("SIGKILL"));
    await step("restart everything", 3, () => all("SIGTERM"));
    await step("roll out a setting", 3, () => scale({ config: { "quota-backend-bytes": 4294967296 } }));
    await expectHealthy(set);
  });
}

function shrinkToOne(options: ScenarioOptions): Promise<void> {
  return withCluster(options, {}, async (set, step) => {
    const scale = async (values: object): Promise<void> => set.apply(await rendered(values));
    await step("install", 3, () => scale({}));
    await step("lower the size to 1", 1, () => scale({ clusterSize: 1 }));
    await step("lower the replicas to 1", 1, () => scale({ replicas: 1 }));
    await step("scale to 3 on the volumes of the removed members", 3, () => scale({}));
  });
}

function lostQuorum(options: ScenarioOptions): Promise<void> {
  return withCluster(options, {}, async (set, step, writers) => {
    await step("install", 3, async () => set.apply(await rendered({})));
    // The survivor then has every acknowledged write, which a forced cluster does not promise otherwise.
    await writers.pause();
    const [first, survivor, last] = set.pods as [Pod, Pod, Pod];
    await writers.clientOf(survivor).kv.get("a");
    await Promise.all([first, last].map((pod) => set.delete(pod, "SIGKILL", { withVolume: true })));
    // Long enough for the empty pods to start, and to found a cluster if they would.
    await delay(30_000);
    const { code, output } = await survivor.exec("etcdctl", "doctor");
    assert.equal(code, 2, output);
    assert.match(output, /quorum: 1 of 3 voting members is reachable.*start a new cluster from etcd-1/s);
    assert(set.pods.every(({ readySince }) => readySince === undefined));
    await step("lose two volumes, and force a new cluster from the third", 3, async () => {
      survivor.annotations.set("etcd-ts/force-new-cluster", "true");
      await survivor.restart();
      await until("ready survivor", 120_000, async () => survivor.readySince);
      survivor.annotations.clear();
    });
    await expectHealthy(set);
  });
}

function upgrade(options: ScenarioOptions): Promise<void> {
  return withCluster(options, {}, async (set, step) => {
    const apply = (manifest: string) => set.apply([joinToken, ...objectsIn(manifest)]);
    await step("apply the last release's manifest", 3, () => apply(options.earlierManifest));
    await step("apply today's manifest", 3, () => apply(readFileSync(manifestPath, "utf8")));
    await step("wipe a volume", 3, () => set.delete(set.pods[0] as Pod, "SIGKILL", { withVolume: true }));
    await expectHealthy(set);
  });
}

function naming(options: ScenarioOptions): Promise<void> {
  return withCluster(options, {}, async (set, step) => {
    const manifest = readFileSync(manifestPath, "utf8");
    const wipe = () => set.delete(set.pods[0] as Pod, "SIGKILL", { withVolume: true });
    await step("install without a cluster name", 3, () => set.apply([joinToken, ...unnamed(manifest)]));
    await step("give it a name", 3, () => set.apply([joinToken, ...objectsIn(manifest)]));
    await step("wipe a volume", 3, wipe);
    await step("roll back", 3, () => set.apply([joinToken, ...unnamed(manifest)]));
    await step("wipe a volume again", 3, wipe);
    await expectHealthy(set);
  });
}

/** Go etcd under the names that Bitnami's chart gives its pods and volumes; that chart itself is not run. */
function fromGoEtcd(options: ScenarioOptions): Promise<void> {
  return withCluster(options, {}, async (set, step) => {
    const peerDomain = "etcd-headless.default.svc.cluster.local";
    const manifest = options.earlierManifest
      .replace("image: etcd-ts", "image: go-etcd")
      .replaceAll(".etcd-members:", `.${peerDomain}:`)
      .replaceAll("etcd-members", "etcd-headless");
    await step("start Go etcd", 3, () => set.apply(objectsIn(manifest)));
    await step("install the chart on its volumes", 3, async () => {
      await set.uninstall("SIGTERM");
      set.apply(await rendered({ headlessServiceName: "etcd-headless", peerDomain }));
    });
    await step("wipe a volume", 3, () => set.delete(set.pods[1] as Pod, "SIGKILL", { withVolume: true }));
  });
}

/** The S3 server appears at a loopback port of each pod, through a socket file. */
async function withS3(
  directory: string,
  use: (url: string, beside: (host: Host) => () => void) => Promise<void>,
): Promise<void> {
  const s3 = await MockS3.start();
  const url = s3.url("chart");
  const port = Number(/\d+$/.exec(url)?.[0]);
  const path = join(directory, "s3.socket");
  const server = createServer((socket) => {
    const other = connect(port, "127.0.0.1").on("error", () => socket.destroy());
    socket
      .on("error", () => other.destroy())
      .pipe(other)
      .pipe(socket);
  });
  await once(server.listen(path), "listening");
  const relay = `net.createServer((a) => stream.pipeline(a, net.connect(process.argv[1]), a, () => {})).listen(${port}, "127.0.0.1")`;
  try {
    await use(url, ({ command: [program = "", ...words] }) => {
      const child = spawn(program, [...words, process.execPath, "-e", relay, path], { stdio: "ignore" });
      return () => void child.kill();
    });
  } finally {
    server.close();
    s3.close();
  }
}

function tlsSecret(name: string, authority: Authority, commonName: string, hosts: readonly string[]): KubernetesObject {
  const text = (path: string): string => readFileSync(path, "utf8");
  const { certificate, key } = authority.sign(commonName, hosts);
  return secret(name, { "tls.crt": text(certificate), "tls.key": text(key), "ca.crt": text(authority.certificate) });
}

/** The peer certificate that the manual describes, without `tls.peer.commonName`. */
function ownCertificate(options: ScenarioOptions): Promise<void> {
  const authority = new Authority(options.directory, "authority");
  const peer = tlsSecret("peer", authority, "peer", ["*.etcd-members"]);
  const values = { tls: { peer: { enabled: true, secretName: "peer" } } };
  return withCluster(options, {}, async (set, step) => {
    await step("install", 3, async () => set.apply([peer, ...(await rendered(values))]));
    const version = async (name: string, host: string): Promise<number> => {
      const { certificate, key } = authority.sign(name, [host]);
      // curl refuses a wildcard with one dot, and it is the client that is being checked.
      const files = ["--insecure", "--cert", certificate, "--key", key];
      return (await (set.pods[0] as Pod).exec("curl", "--fail", ...files, "https://etcd-1.etcd-members:2380/version"))
        .code;
    };
    assert.equal(await version("other-peer", "*.etcd-members"), 0);
    assert.notEqual(await version("server", "*.etcd-members.default.svc"), 0, "a client certificate counts as a peer");
  });
}

/** A rollback applies the objects of an earlier revision, after the Job among them has succeeded. */
function rollback(options: ScenarioOptions): Promise<void> {
  return withCluster(options, {}, async (set, step, writers) => {
    const [one, three] = [await rendered({ replicas: 1 }), await rendered({})];
    const check = (target: readonly KubernetesObject[]) => {
      const [container] = jobIn(target).spec.template.spec.containers;
      const variables = Object.entries(environmentOf(container, { name: "check", namespace }, three));
      return (set.pods[0] as Pod).exec("env", ...variables.map((pair) => pair.join("=")), ...(container.command ?? []));
    };
    await step("install one member", 1, () => set.apply(one));
    // The check reads the size 3, as after an upgrade whose new pods never started.
    assert.deepEqual(await check(one), { code: 0, output: "The ready ordinals are: 0 \n" });
    await step("scale to 3", 3, () => set.apply(three));
    assert.deepEqual(await check(three), { code: 0, output: "The ready ordinals are: 0 1 2 \n" });
    assert.equal((await check(one)).code, 1);
    await step("roll back without the check, and return to the revision with three pods", 3, async () => {
      set.apply(one);
      const isDown = (): boolean => set.pods.length === 1 && set.pods[0]?.readySince === undefined;
      await until("loss of the quorum", 120_000, async () => isDown() || undefined);
      await assert.rejects(writers.clientOf(set.pods[0] as Pod).kv.get("a"));
      set.apply(three);
    });
  });
}

function secured(options: ScenarioOptions): Promise<void> {
  const authority = new Authority(options.directory, "authority");
  const own = authority.sign("client");
  const tls = {
    caFile: authority.certificate,
    certFile: own.certificate,
    keyFile: own.key,
    serverName: "etcd.default.svc",
  };
  const client = { tls, credentials: { username: "root", password: "secret" } };
  return withS3(options.directory, (url, beside) =>
    withCluster({ ...options, isIpv6: true, beside }, client, async (set, step, writers) => {
      const values = {
        tls: { client: { enabled: true }, peer: { enabled: true }, certManager: { enabled: true } },
        auth: { enabled: true, existingSecret: "root" },
        backup: { url, credentialsSecret: "s3" },
      };
      // The restore below gives the cluster a name that it did not have.
      const objects = unnamed(await render(values));
      // In cert-manager's place.
      const issued = objects.flatMap(({ kind, spec }) => {
        const { secretName, commonName, dnsNames } = (spec ?? {}) as {
          secretName: string;
          commonName: string;
          dnsNames?: string[];
        };
        return kind === "Certificate" && dnsNames ? tlsSecret(secretName, authority, commonName, dnsNames) : [];
      });
      const secrets = [...issued, secret("root", { password: "secret" }), secret("s3", s3Environment)];
      await step("install with TLS, authentication and backups on IPv6", 3, () => set.apply([...objects, ...secrets]));
      const pod = set.pods[0] as Pod;
      assert.match((await pod.exec("etcdctl", "get", "a")).output, /permission denied/);
      await expectHealthy(set, "--user=root:secret");
      await step("wipe a volume", 3, () => set.delete(pod, "SIGKILL", { withVolume: true }));
      await step("lose all volumes, and restore", 3, async () => {
        await writers.pause();
        await backedUp(await leaderOf(set, writers), writers);
        await set.uninstall("SIGKILL", { withVolume: true });
        set.apply(await rendered({ ...values, restore: { enabled: true } }));
      });
      await step("wipe a volume while restoring is on", 3, () =>
        set.delete(set.pods[2] as Pod, "SIGKILL", { withVolume: true }),
      );
    }),
  );
}

async function backedUp(leader: Pod, writers: Writers): Promise<void> {
  const { revision } = (await writers.clientOf(leader).kv.get("a")).header;
  await until("backup of the last write", 120_000, async () => {
    await delay(500);
    const metrics = await (await fetch(`http://${leader.host.address}:2381/metrics`)).text();
    return Number(/^etcd_ts_backup_revision (\S+)$/m.exec(metrics)?.[1]) >= revision || undefined;
  });
}

export const scenarios: Readonly<Record<string, (options: ScenarioOptions) => Promise<void>>> = {
  lifecycle,
  upgrade,
  naming,
  secured,
  rollback,
  "own-certificate": ownCertificate,
  "lost-quorum": lostQuorum,
  "shrink-to-one": shrinkToOne,
  "from-go-etcd": fromGoEtcd,
};
