/** The procedures of the manual for the chart. Each begins with an empty namespace, so that it can run alone. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { join } from "node:path";
import { parse } from "yaml";
import { shown } from "../../certificates/authority.js";
import { objectsIn, secret } from "../objects.js";
import { type Archive, imageRepository, type Operator, type Pod, smallRequest } from "./operator.js";
import { recoverPlain, recoverSecured } from "./recover.js";

export interface Archives {
  readonly current: Archive;
  /** The previous release. */
  readonly earlier: Archive;
}

type Procedure = (operator: Operator, archives: Archives) => Promise<void>;

const installThree = (operator: Operator, archive: Archive): Promise<void> =>
  operator.step(`install ${archive.version}`, 3, () => operator.install(archive));

const identities = async (operator: Operator): Promise<readonly string[]> =>
  (await operator.pods()).slice(0, 3).map(({ uid, restarts }) => `${uid}, ${restarts} restarts`);

/** No container has ended by itself. */
async function expectVersion(operator: Operator, version: string): Promise<void> {
  for (const { name, image, restarts } of await operator.pods()) {
    assert.deepEqual([image, restarts], [`${imageRepository}:${version}`, 0], name);
  }
  assert.match(
    await operator.run("kubectl exec etcd-0 -- etcdctl version"),
    new RegExp(`etcd-ts version: ${version} `),
  );
}

function replaceMember(operator: Operator, name: string): Promise<void> {
  const idOf = async (): Promise<bigint> => {
    const pod = (await operator.pods()).find((each) => each.name === name) as Pod;
    return (await operator.withClient(pod, (client) => client.maintenance.status())).header.memberId;
  };
  return operator.step(`replace ${name}`, 3, async () => {
    const before = await idOf();
    await operator.follow("kubectl delete pod etcd-1", { "etcd-1": name });
    assert.notEqual(await idOf(), before, "the member has kept its volume");
  });
}

/** The status with which a member's peer port responds to a certificate for this host, from the members' authority. */
async function peerPortStatus(operator: Operator, host: string): Promise<number | undefined> {
  const [{ address }] = (await operator.pods()) as [Pod];
  // It is the client that is being checked.
  const options = { ...shown(operator.peerAuthority.sign("visitor", [host])), rejectUnauthorized: false, agent: false };
  const responded = once(get(`https://${address}:2380/version`, options), "response") as Promise<[IncomingMessage]>;
  return responded.then(
    ([response]) => response.resume().statusCode,
    () => undefined,
  );
}

const install: Procedure = async (operator, { current }) => {
  await installThree(operator, current);
  await expectVersion(operator, current.version);
  assert.match(await operator.expectHealthy(), /^\[ok\] +backup:/m);
  assert.match((await operator.attempt("kubectl exec etcd-0 -- etcdctl get a")).output, /permission denied/);
  assert.match(await operator.run("kubectl exec etcd-0 -- cat /proc/1/status"), /^Uid:\s+1000\s/m);
  assert.equal(await peerPortStatus(operator, "*.etcd-members"), 200);
  assert.notEqual(await peerPortStatus(operator, `*.etcd-members.${operator.namespace}.svc`), 200);
  await operator.step("kill all pods, which changes all addresses", 3, () =>
    operator.run("kubectl delete pods --selector=app=etcd --grace-period=1"),
  );
  await operator.expectHealthy();
};

const grow: Procedure = async (operator, { current }) => {
  await installThree(operator, current);
  const before = await identities(operator);
  await operator.step("grow to 5", 5, () => operator.follow("--set replicas=5,clusterSize=0"));
  await operator.expectHealthy();
  await operator.step("remove two pods without lowering clusterSize first", 3, () =>
    operator.run("helm upgrade etcd deploy/helm --reuse-values --set replicas=3"),
  );
  assert.deepEqual(await identities(operator), before, "scaling must restart no pod");
  await operator.expectHealthy();
};

const shrink: Procedure = async (operator, { current }) => {
  const shrinkTo = (size: number, removed: string): Promise<void> =>
    operator.step(`shrink to ${size}`, size, async () => {
      const output = await operator.follow("--set clusterSize=3", { "=3": `=${size}`, "etcd-3 etcd-4": removed });
      assert.equal(output.match(/, started, /g)?.length, size, output);
    });
  await operator.step("install 5", 5, () => operator.install(current, { replicas: 5 }));
  await shrinkTo(3, "etcd-3 etcd-4");
  await operator.expectHealthy();
  const { output } = await operator.attempt("helm upgrade etcd deploy/helm --reuse-values --set replicas=1");
  assert.match(output, /1 of 3 members are no quorum: first set clusterSize=1/);
  await shrinkTo(1, "etcd-1 etcd-2");
  await operator.step("grow to 3 on the volumes of the removed members", 3, () =>
    operator.follow("--set replicas=5,clusterSize=0", { "=5": "=3" }),
  );
  await operator.expectHealthy();
};

async function upgradeFromEarlier(operator: Operator, { current, earlier }: Archives): Promise<void> {
  await installThree(operator, earlier);
  await expectVersion(operator, earlier.version);
  operator.unpack(current);
  await operator.step(`upgrade to ${current.version}`, 3, () =>
    operator.follow("image.tag=VERSION", { VERSION: current.version }),
  );
  await expectVersion(operator, current.version);
  await operator.expectHealthy();
}

const upgrade: Procedure = async (operator, archives) => {
  await upgradeFromEarlier(operator, archives);
  await operator.step("upgrade to an image that cannot start, and correct that", 3, async () => {
    await operator.run("helm upgrade etcd deploy/helm --reuse-values --set image.tag=broken");
    await operator.waitFor("failing pod", async () => (await operator.pods()).some(({ restarts }) => restarts > 1));
    assert.deepEqual(
      (await operator.pods()).map(({ isReady }) => isReady),
      [true, true, false],
    );
    await operator.follow("image.tag=VERSION", { VERSION: archives.current.version });
  });
  await expectVersion(operator, archives.current.version);
};

const rollBack: Procedure = async (operator, archives) => {
  await upgradeFromEarlier(operator, archives);
  await operator.step(`roll back to ${archives.earlier.version}`, 3, () => operator.follow("helm rollback etcd 1\n"));
  await expectVersion(operator, archives.earlier.version);
  await operator.expectHealthy();
};

const refusedRollback: Procedure = async (operator, { current }) => {
  await operator.step("install 1", 1, () => operator.install(current, { replicas: 1 }));
  await operator.step("grow to 3", 3, () => operator.follow("--set replicas=5,clusterSize=0", { "=5": "=3" }));
  await operator.step("try to roll back to 1 pod, and end the refused rollback", 3, async () => {
    assert.notEqual((await operator.attempt("helm rollback etcd 1")).code, 0);
    assert.match(await operator.follow("job/etcd-rollback"), /Removing pods would leave 1 of 3 members/);
    await operator.run("helm upgrade etcd deploy/helm --reuse-values");
  });
  await operator.step("roll back to 1 pod without the check, and return", 3, async () => {
    await operator.run("helm rollback etcd 1 --no-hooks");
    await operator.run("kubectl wait pod etcd-0 --for=condition=Ready=false --timeout=10m");
    await operator.run("helm rollback etcd 2");
  });
  await operator.expectHealthy();
};

const replace: Procedure = async (operator, { current }) => {
  await installThree(operator, current);
  await replaceMember(operator, (await operator.leader()).name);
  const { name: leader } = await operator.leader();
  await replaceMember(operator, leader === "etcd-0" ? "etcd-1" : "etcd-0");
  await operator.expectHealthy();
};

/** A backup follows the writes with a delay, so a restore has all of them only if the clients stop first. */
async function stopWritesAndAwaitBackup(operator: Operator): Promise<void> {
  await operator.writer.stop();
  await operator.waitFor("backup of the last write", async () => {
    const leader = await operator.leader();
    const { revision } = (await operator.withClient(leader, (client) => client.kv.get("a"))).header;
    const metrics = await (await fetch(`http://${leader.address}:2381/metrics`)).text();
    return Number(/^etcd_ts_backup_revision (\S+)$/m.exec(metrics)?.[1]) >= revision;
  });
}

const restore: Procedure = async (operator, { current }) => {
  await installThree(operator, current);
  await operator.expectHealthy();
  await operator.step("turn on restore.enabled", 3, () => operator.follow("--set restore.enabled=true"));
  const clusterId = async (): Promise<bigint> =>
    (await operator.withClient(await operator.leader(), (client) => client.maintenance.status())).header.clusterId;
  for (const name of ["return to the backup", "return to the backup of the restored cluster"]) {
    const before = await clusterId();
    await operator.step(name, 3, async () => {
      await stopWritesAndAwaitBackup(operator);
      await operator.follow("replicas=0,clusterSize=3");
    });
    assert.notEqual(await clusterId(), before, "the members have kept their volumes");
    await operator.expectHealthy();
  }
  await replaceMember(operator, "etcd-0");
  await operator.expectHealthy();
};

/** Without Helm, TLS and authentication. The first cluster has no name, like one of the chart 1.0.0. */
const plainManifest: Procedure = async (operator, { current, earlier }) => {
  const manifestOf = ({ directory }: Archive): string =>
    readFileSync(join(directory, "deploy/kubernetes.yaml"), "utf8")
      .replace('image: "etcd-ts', `image: "${imageRepository}`)
      .replace("cpu: 500m", "cpu: 100m");
  const apply = (manifest: string): Promise<string> => {
    operator.write("manifest.yaml", manifest);
    return operator.run("kubectl apply --filename manifest.yaml; kubectl rollout status statefulset/etcd");
  };
  const unnamed = manifestOf(earlier).replace(/^.*ETCD_INITIAL_CLUSTER_TOKEN.*\n/m, "");
  await operator.run("kubectl create secret generic etcd-join --from-literal=token=0123456789abcdef");
  await operator.step(`apply the manifest of ${earlier.version} without a cluster name`, 3, () => apply(unnamed));
  await operator.step(`apply the manifest of ${current.version}`, 3, () => apply(manifestOf(current)));
  await replaceMember(operator, "etcd-0");
  await operator.expectHealthy();
  await operator.step("apply the first manifest again", 3, () => apply(unnamed));
  await replaceMember(operator, "etcd-0");
};

/** As a tool installs the chart that only renders it. The test issues the certificates in cert-manager's place. */
const renderedOnIpv6: Procedure = async (operator, { current }) => {
  operator.unpack(current);
  const values = {
    ...parse(operator.commands("certManager: { enabled: true }")),
    ...smallRequest,
    image: { repository: imageRepository },
    auth: { enabled: true },
    service: { ipFamilies: ["IPv6"] },
  };
  operator.write("values.yaml", JSON.stringify(values));
  const objects = objectsIn(await operator.run("helm template etcd deploy/helm --values values.yaml --no-hooks"));
  const items = objects.flatMap((object) => {
    if (!object.apiVersion.startsWith("cert-manager.io/")) return object;
    const { secretName, commonName, dnsNames } = object.spec as {
      secretName: string;
      commonName: string;
      dnsNames?: string[];
    };
    if (dnsNames === undefined) return [];
    const { certificate, key } = operator.authority.sign(commonName, dnsNames);
    const text = (path: string): string => readFileSync(path, "utf8");
    return secret(secretName, {
      "tls.crt": text(certificate),
      "tls.key": text(key),
      "ca.crt": text(operator.authority.certificate),
    });
  });
  operator.write("objects.json", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  await operator.step("install on IPv6", 3, async () => {
    await operator.run("kubectl apply --filename objects.json");
    await operator.logIn();
  });
  await replaceMember(operator, "etcd-1");
  await operator.expectHealthy();
};

/** Go etcd under the names, the user and the paths that Bitnami's chart gives it. That chart itself is not run. */
function goEtcdManifest(domain: string): string {
  const peers = [0, 1, 2].map((ordinal) => `etcd-${ordinal}=http://etcd-${ordinal}.${domain}:2380`);
  return `
apiVersion: v1
kind: List
items:
  - { apiVersion: v1, kind: Service, metadata: { name: etcd }, spec: { selector: { app: etcd }, ports: [{ port: 2379 }] } }
  - apiVersion: v1
    kind: Service
    metadata: { name: etcd-headless }
    spec: { clusterIP: None, publishNotReadyAddresses: true, selector: { app: etcd }, ports: [{ port: 2380 }] }
  - apiVersion: apps/v1
    kind: StatefulSet
    metadata: { name: etcd }
    spec:
      serviceName: etcd-headless
      replicas: 3
      podManagementPolicy: Parallel
      selector: { matchLabels: { app: etcd } }
      volumeClaimTemplates:
        - { metadata: { name: data }, spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 8Gi } } } }
      template:
        metadata: { labels: { app: etcd } }
        spec:
          enableServiceLinks: false
          securityContext: { runAsUser: 1001, runAsGroup: 1001, fsGroup: 1001 }
          containers:
            - name: etcd
              image: ${imageRepository}:go
              volumeMounts: [{ name: data, mountPath: /bitnami/etcd }]
              env: [{ name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }]
              command:
                - etcd
                - --name=$(POD)
                - --data-dir=/bitnami/etcd/data
                - --listen-client-urls=http://0.0.0.0:2379
                - --advertise-client-urls=http://$(POD).${domain}:2379
                - --listen-peer-urls=http://0.0.0.0:2380
                - --initial-advertise-peer-urls=http://$(POD).${domain}:2380
                - --initial-cluster=${peers.join()}
`;
}

const fromGoEtcd: Procedure = async (operator, { current }) => {
  const values = parse(operator.commands("headlessServiceName:", { NAMESPACE: operator.namespace }));
  operator.write("go-etcd.yaml", goEtcdManifest(values.peerDomain));
  await operator.step("start Go etcd", 3, () => operator.run("kubectl apply --filename go-etcd.yaml"));
  await operator.step("install the chart on its volumes", 3, async () => {
    await operator.writer.stop();
    await operator.run("kubectl delete --filename go-etcd.yaml --cascade=foreground");
    operator.unpack(current);
    operator.write(
      "values.yaml",
      JSON.stringify({ ...values, ...smallRequest, image: { repository: imageRepository } }),
    );
    await operator.follow("helm install etcd deploy/helm --values");
  });
  await replaceMember(operator, "etcd-1");
  await operator.expectHealthy();
};

/** These use `Archives.earlier`, which takes minutes to build. */
export const proceduresWithEarlier: readonly string[] = ["upgrade", "roll-back", "plain-manifest"];

export const procedures: Readonly<Record<string, Procedure>> = {
  install,
  grow,
  shrink,
  upgrade,
  "roll-back": rollBack,
  "refused-rollback": refusedRollback,
  replace,
  recover: (operator, { current }) => recoverSecured(operator, current),
  "recover-plain": (operator, { current }) => recoverPlain(operator, current),
  restore,
  "plain-manifest": plainManifest,
  ipv6: renderedOnIpv6,
  "from-go-etcd": fromGoEtcd,
};
