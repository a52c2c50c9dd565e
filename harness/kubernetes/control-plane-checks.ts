/** What Helm, the StatefulSet controller and the scheduler do with the chart. Each check has a namespace of its own. */

import assert from "node:assert/strict";
import { kubeApiserver, withApiServer } from "../clients/kubernetes.js";
import { useSecured } from "../clients/secured.js";
import { commands, delay, until } from "../cluster/cluster.js";
import { ControlPlane, hasCondition, type LivePod } from "./control-plane.js";
import { chart, helm } from "./helm.js";

interface Release {
  readonly plane: ControlPlane;
  /** Installs or upgrades, with these values only. */
  apply(values: object): Promise<string>;
  rollBack(revision: number): Promise<string>;
  setBroken(...ordinals: readonly number[]): void;
  /** Waits for pods such as `a a? b`: each one's image tag, and a question mark if it is not ready. */
  expect(state: string): Promise<readonly LivePod[]>;
  pods(): Promise<readonly LivePod[]>;
}

const tag = (name: string): object => ({ image: { tag: name } });

export async function checkWithControlPlane(): Promise<void> {
  await kubeApiserver.prepare();
  await useSecured(commands.ours, {
    ...kubeApiserver,
    use: (member) =>
      withApiServer(member, async (server) => {
        const plane = new ControlPlane(server);
        await plane.run(async () => {
          await plane.addNode("any", {});
          for (const [namespace, check] of Object.entries(checks)) {
            await plane.call("POST", "/api/v1/namespaces", { metadata: { name: namespace } });
            await check(releaseIn(namespace, plane, server.kubeconfig));
            console.log(`  ${namespace}`);
          }
        });
        return [];
      }),
  });
}

function releaseIn(namespace: string, plane: ControlPlane, kubeconfig: string): Release {
  const run = (words: string[], values?: object) => helm([...words, `--namespace=${namespace}`], values, kubeconfig);
  const describe = (pod: LivePod): string =>
    `${pod.spec.containers[0].image.split(":")[1]}${hasCondition(pod, "Ready") ? "" : "?"}`;
  return {
    plane,
    apply: (values) => run(["upgrade", "--install", "--reset-values", "etcd", chart], { ...tag("a"), ...values }),
    rollBack: (revision) => run(["rollback", "etcd", String(revision)]),
    pods: () => plane.pods(namespace),
    setBroken(...ordinals) {
      plane.broken.clear();
      for (const ordinal of ordinals) plane.broken.add(`${namespace}/etcd-${ordinal}`);
    },
    expect: (state) =>
      until(`pods "${state}" in ${namespace}`, 120_000, async () => {
        await delay(200);
        const pods = await plane.pods(namespace);
        return pods.map(describe).join(" ") === state ? pods : undefined;
      }),
  };
}

async function upgrades({ apply, expect, setBroken }: Release): Promise<void> {
  await apply({});
  setBroken(0);
  await expect("a? a a");
  await assert.rejects(apply(tag("bad")), /restarting etcd-2 would leave 1 of 3 members.*Not ready: etcd-0/);
  await assert.rejects(apply({ config: { "log-level": "warn" } }), /restarting etcd-2/);
  await assert.rejects(apply({ replicas: 2 }), /removing pods would leave 1 of 3/);
  setBroken();
  await expect("a a a");
  // Kubernetes refuses the StatefulSet of this upgrade, after Helm has changed the other objects.
  const refused = { config: { "log-level": "warn" }, replicas: 5, persistence: { size: "99Gi" } };
  await assert.rejects(apply(refused), /Forbidden/);
  setBroken(0);
  await expect("a? a a");
  await assert.rejects(apply({ config: { "log-level": "warn" } }), /restarting etcd-2/);
  await apply({ networkPolicy: { enabled: true, clientsFrom: "everybody", metricsFrom: "everybody" } });
  await apply({ ...tag("bad"), allowQuorumLoss: true });
  await expect("a? a? bad?");
  // Without a quorum, and when only the highest pod is unready, an upgrade is the repair.
  await apply({});
  setBroken();
  await expect("a a a");
  await apply(tag("bad"));
  await expect("a a bad?");
  await apply({ ...tag("b"), replicas: 5 });
  await expect("b b b b b");
  await assert.rejects(apply({ replicas: 3 }), /restarting etcd-2 would leave 2 of 5/);
  setBroken(0);
  await expect("b? b b b b");
  await assert.rejects(apply({ ...tag("b"), replicas: 3 }), /removing pods would leave 2 of 5/);
  await apply({ replicas: 5 });
  await expect("a? a a a a");
}

/** Readiness lags behind the member list, so the chart counts a removed pod until the kubelet reports it as not ready. */
async function shrinkToOne({ apply, expect, setBroken }: Release): Promise<void> {
  await apply({});
  await expect("a a a");
  const wait = /kubectl wait .* pod etcd-1 etcd-2 --for=condition=Ready=false/;
  assert.match(await apply({ clusterSize: 1 }), wait);
  await assert.rejects(apply({ replicas: 1 }), wait);
  setBroken(1, 2);
  await expect("a a? a?");
  await apply({ replicas: 1 });
  await expect("a");
}

async function strategies({ apply, expect, setBroken }: Release): Promise<void> {
  await apply({});
  setBroken(1);
  await expect("a a? a");
  await apply({ ...tag("b"), updateStrategy: { type: "OnDelete" } });
  await apply({ ...tag("b"), updateStrategy: { type: "RollingUpdate", rollingUpdate: { partition: 3 } } });
  await assert.rejects(apply(tag("b")), /restarting etcd-2/);
  setBroken();
  await expect("a a a");
  await apply({ ...tag("b"), updateStrategy: { rollingUpdate: { partition: 2 } } });
  await expect("a a b");
  await apply({ ...tag("b"), updateStrategy: { type: "OnDelete" } });
  await apply(tag("b"));
  await expect("b b b");
}

async function rollbacks({ plane, apply, rollBack, expect, setBroken }: Release): Promise<void> {
  await apply({ replicas: 1 });
  await expect("a");
  await apply({ ...tag("b"), replicas: 1 });
  await expect("b");
  await apply({});
  const before = await expect("a a a");
  await assert.rejects(rollBack(1));
  assert.match(plane.jobOutput, /Removing pods would leave 1 of 3 members/);
  assert.deepEqual(await expect("a a a"), before);
  // Helm leaves a refused rollback pending, and one to the revision that runs ends that.
  await rollBack(3);
  await assert.rejects(apply({ replicas: 0, clusterSize: 1 }), /1 of 3 members are no quorum/);
  await apply(tag("bad"));
  await expect("a a bad?");
  await rollBack(3);
  await expect("a a a");
  await apply(tag("b"));
  await expect("b b b");
  setBroken(0);
  await expect("b? b b");
  await assert.rejects(rollBack(3));
  assert.match(plane.jobOutput, /Restarting etcd-2 would leave 1 of 3 members/);
  setBroken();
  await expect("b b b");
  await rollBack(3);
  await expect("a a a");
}

async function heldBack({ plane, apply, rollBack, expect, setBroken }: Release): Promise<void> {
  await apply({});
  await apply(tag("b"));
  await expect("b b b");
  await apply({ updateStrategy: { type: "OnDelete" } });
  setBroken(0);
  await expect("b? b b");
  await assert.rejects(rollBack(1));
  assert.match(plane.jobOutput, /Restarting etcd-2 would leave 1 of 3 members/);
}

async function afterFailedUpgrade({ plane, apply, rollBack, expect, setBroken }: Release): Promise<void> {
  await apply({});
  await apply(tag("b"));
  await expect("b b b");
  await assert.rejects(apply({ ...tag("b"), replicas: 5, persistence: { size: "99Gi" } }), /Forbidden/);
  setBroken(0);
  await expect("b? b b");
  await assert.rejects(rollBack(1));
  assert.match(plane.jobOutput, /Restarting etcd-2 would leave 1 of 3 members/);
  await rollBack(2);
  await expect("b? b b");
}

const afterFailedGrowth =
  (replicas: number) =>
  async ({ apply, rollBack, expect }: Release) => {
    const before = Array(replicas).fill("a").join(" ");
    await apply({ replicas });
    await expect(before);
    await apply({ ...tag("bad"), replicas: replicas + 2 });
    await expect(`${before} bad? bad?`);
    await rollBack(1);
    await expect(before);
  };

/** Waits until the scheduler has decided on `count` pods, and gives the number of pods on each node. */
function placement({ pods }: Release, count: number, scheduled: number): Promise<readonly number[]> {
  return until(`${scheduled} of ${count} scheduled pods`, 120_000, async () => {
    await delay(200);
    const all = await pods();
    const nodes = all.flatMap(({ spec }) => spec.nodeName ?? []);
    const refused = all.filter((pod) => hasCondition(pod, "PodScheduled", "False"));
    if (nodes.length < scheduled || nodes.length + refused.length < count) return undefined;
    return [...new Set(nodes)].map((node) => nodes.filter((each) => each === node).length).sort();
  });
}

const required = (level: "nodes" | "zones") => async (release: Release) => {
  const add = (name: string, zone: string) =>
    release.plane.addNode(`${level}-${name}`, { pool: level, "topology.kubernetes.io/zone": zone });
  const values = { nodeSelector: { pool: level }, topologySpread: { [level]: "DoNotSchedule" } };
  await Promise.all([add("a", "a"), add("b", "b")]);
  await release.apply(values);
  assert.deepEqual(await placement(release, 3, 2), [1, 1]);
  await add("c", "c");
  await release.expect("a a a");
  assert.deepEqual(await placement(release, 3, 3), [1, 1, 1]);
  await release.apply({ ...values, replicas: 5 });
  assert.deepEqual(await placement(release, 5, 5), [1, 2, 2]);
};

/** The scheduler would rather fill the large node. */
async function preferred(release: Release): Promise<void> {
  for (const cpu of ["2", "3", "64"]) await release.plane.addNode(`bare-${cpu}`, { pool: "bare" }, cpu);
  await release.apply({ nodeSelector: { pool: "bare" } });
  assert.deepEqual(await placement(release, 3, 3), [1, 1, 1]);
}

const checks = {
  "required-nodes": required("nodes"),
  "required-zones": required("zones"),
  "nodes-without-zones": preferred,
  upgrades,
  "shrink-to-one": shrinkToOne,
  strategies,
  rollbacks,
  "rollback-of-held-back-change": heldBack,
  "rollback-after-failed-upgrade": afterFailedUpgrade,
  "rollback-after-failed-growth-from-1": afterFailedGrowth(1),
  "rollback-after-failed-growth-from-3": afterFailedGrowth(3),
};
