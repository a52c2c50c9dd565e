/** The chart against a real kube-apiserver. No controller runs, so no pod does. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type ApiServer, kubeApiserver, withApiServer } from "../clients/kubernetes.js";
import { useSecured } from "../clients/secured.js";
import { commands } from "../cluster/cluster.js";
import { chart, helm, manifestPath } from "./helm.js";
import { jobIn, type KubernetesObject, objectsIn, statefulSetIn } from "./objects.js";
import { variants } from "./variants.js";

/** Their schemas are not available here, so the API server checks only these objects' metadata. */
const customKinds = {
  "cert-manager.io": ["Certificate", "Issuer"],
  "monitoring.coreos.com": ["PrometheusRule", "ServiceMonitor"],
};

export async function checkWithApiServer(earlierManifest: string): Promise<void> {
  await kubeApiserver.prepare();
  await useSecured(commands.ours, {
    ...kubeApiserver,
    use: (member) =>
      withApiServer(member, async (server) => {
        await defineCustomKinds(server);
        await installVariants(server);
        await upgrade(server);
        await reuseValues(server);
        for (const manifest of [earlierManifest, readFileSync(manifestPath, "utf8")]) {
          for (const object of objectsIn(manifest)) await apply(server, object);
        }
        return [];
      }),
  });
}

async function expectSuccess({ call }: ApiServer, ...request: Parameters<ApiServer["call"]>): Promise<string> {
  const { status, body } = await call(...request);
  assert(status < 300, body);
  return body;
}

function apply(server: ApiServer, object: KubernetesObject): Promise<string> {
  const { apiVersion, kind, metadata } = object;
  const group = apiVersion === "v1" ? "api/v1" : `apis/${apiVersion}`;
  const path = `/${group}/namespaces/default/${kind.toLowerCase()}s/${metadata.name}`;
  return expectSuccess(server, "PATCH", `${path}?fieldManager=soak&fieldValidation=Strict`, object);
}

async function defineCustomKinds(server: ApiServer): Promise<void> {
  const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
  for (const [group, kinds] of Object.entries(customKinds)) {
    for (const kind of kinds) {
      const plural = `${kind.toLowerCase()}s`;
      await expectSuccess(server, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
        metadata: { name: `${plural}.${group}` },
        spec: {
          group,
          scope: "Namespaced",
          names: { kind, plural },
          versions: [{ name: "v1", served: true, storage: true, schema }],
        },
      });
    }
  }
}

/** Each one's pods must also meet the restricted Pod Security Standard. */
async function installVariants(server: ApiServer): Promise<void> {
  const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
  await expectSuccess(server, "POST", "/api/v1/namespaces", { metadata: { name: "chart", labels } });
  for (const [name, values] of Object.entries(variants)) {
    await helm(["install", name, chart, "--namespace=chart"], values, server.kubeconfig);
    const manifest = await helm(["get", "manifest", name, "--namespace=chart"], undefined, server.kubeconfig);
    const { spec } = statefulSetIn(objectsIn(manifest)).spec.template;
    const volumes = [...(spec.volumes ?? []), { name: "data", persistentVolumeClaim: { claimName: "data" } }];
    const pod = { metadata: { name }, spec: { ...spec, volumes } };
    await expectSuccess(server, "POST", "/api/v1/namespaces/chart/pods?dryRun=All&fieldValidation=Strict", pod);
    const hooks = await helm(["get", "hooks", name, "--namespace=chart"], undefined, server.kubeconfig);
    const check = { metadata: { name }, spec: jobIn(objectsIn(hooks)).spec.template.spec };
    await expectSuccess(server, "POST", "/api/v1/namespaces/chart/pods?dryRun=All&fieldValidation=Strict", check);
  }
}

async function upgrade(server: ApiServer): Promise<void> {
  const change = (values: object): Promise<string> =>
    helm(["upgrade", "plain", chart, "--namespace=chart"], values, server.kubeconfig);
  const read = async (path: string) => JSON.parse(await expectSuccess(server, "GET", path));
  const lasting = async (): Promise<unknown> => [
    (await read("/api/v1/namespaces/chart/secrets/plain-etcd-join")).data,
    (await read("/apis/apps/v1/namespaces/chart/statefulsets/plain-etcd")).spec.template,
  ];
  const before = await lasting();
  await change({ replicas: 5 });
  await assert.rejects(change({ replicas: 2 }), /2 of 5 members are no quorum/);
  await change({ replicas: 3 });
  await assert.rejects(change({ tls: { peer: { enabled: true, secretName: "peer" } } }), /peer URLs cannot change/);
  await change({ replicas: 3, clusterSize: 1 });
  await change({ replicas: 1 });
  assert.deepEqual(await lasting(), before, "scaling must keep the token and restart no pod");
}

/** The manual's steps of a restore, and scaling after them. */
async function reuseValues(server: ApiServer): Promise<void> {
  for (const [settings, size, warns] of [
    ["replicas=3,podLabels=null,config.log-level=null", "3", false],
    ["replicas=0,clusterSize=3", "3", false],
    ["replicas=5", "3", true],
    ["replicas=3,clusterSize=0", "3", false],
    ["replicas=5", "5", false],
  ] as const) {
    const words = ["upgrade", "plain", chart, "--namespace=chart", "--reuse-values", `--set=${settings}`];
    const notes = await helm(words, undefined, server.kubeconfig);
    const { data } = JSON.parse(await expectSuccess(server, "GET", "/api/v1/namespaces/chart/configmaps/plain-etcd"));
    assert.deepEqual([data["cluster-size"], notes.includes("WARNING: replicas")], [size, warns], settings);
  }
}
