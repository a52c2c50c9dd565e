/** As much of Kubernetes' objects as the chart's tests read. */

import { parseAllDocuments } from "yaml";

export interface KubernetesObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec?: unknown;
  /** Of a ConfigMap, or in base64 of a Secret. */
  readonly data?: Readonly<Record<string, string>>;
}

export interface Container {
  readonly image: string;
  readonly command?: readonly string[];
  readonly env: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: {
      readonly fieldRef?: { readonly fieldPath: string };
      readonly configMapKeyRef?: { readonly name: string; readonly key: string };
    };
  }[];
  readonly envFrom?: readonly { readonly secretRef: { readonly name: string } }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}

export interface PodSpec {
  readonly containers: readonly [Container];
  readonly volumes?: readonly {
    readonly name: string;
    readonly configMap?: { readonly name: string };
    readonly secret?: { readonly secretName: string };
  }[];
}

export interface StatefulSet extends KubernetesObject {
  readonly spec: {
    readonly replicas: number;
    readonly serviceName: string;
    readonly template: { readonly spec: PodSpec };
  };
}

export function objectsIn(manifest: string): readonly KubernetesObject[] {
  return parseAllDocuments(manifest).flatMap((document) => {
    if (document.errors[0] !== undefined) throw document.errors[0];
    return (document.toJS() as KubernetesObject | null) ?? [];
  });
}

export function statefulSetIn(objects: readonly KubernetesObject[]): StatefulSet {
  const set = objects.find(({ kind }) => kind === "StatefulSet");
  if (set === undefined) throw new Error("there is no StatefulSet");
  return set as StatefulSet;
}

export function jobIn(objects: readonly KubernetesObject[]): { readonly spec: Pick<StatefulSet["spec"], "template"> } {
  const job = objects.find(({ kind }) => kind === "Job");
  if (job === undefined) throw new Error("there is no Job");
  return job as StatefulSet;
}

export function secret(name: string, values: Readonly<Record<string, string>>): KubernetesObject {
  const data = Object.entries(values).map(([key, value]) => [key, Buffer.from(value).toString("base64")]);
  return { apiVersion: "v1", kind: "Secret", metadata: { name }, data: Object.fromEntries(data) };
}

/** Throws if there is no such object. */
export function dataOf(
  objects: readonly KubernetesObject[],
  kind: "ConfigMap" | "Secret",
  name: string,
): [string, string][] {
  const found = objects.find((object) => object.kind === kind && object.metadata.name === name);
  if (found === undefined) throw new Error(`there is no ${kind} ${name}`);
  const decoded = (value: string): string => (kind === "Secret" ? Buffer.from(value, "base64").toString() : value);
  return Object.entries(found.data ?? {}).map(([key, value]) => [key, decoded(value)]);
}

/** A container's variables, as the kubelet expands them. */
export function environmentOf(
  { env, envFrom = [] }: Container,
  pod: { readonly name: string; readonly namespace: string },
  objects: readonly KubernetesObject[],
): Record<string, string> {
  const variables = Object.fromEntries(envFrom.flatMap(({ secretRef }) => dataOf(objects, "Secret", secretRef.name)));
  const fields = new Map([
    ["metadata.name", pod.name],
    ["metadata.namespace", pod.namespace],
  ]);
  for (const { name, value = "", valueFrom } of env) {
    const { fieldRef, configMapKeyRef: map } = valueFrom ?? {};
    const found = map
      ? new Map(dataOf(objects, "ConfigMap", map.name)).get(map.key)
      : fields.get(fieldRef?.fieldPath ?? "");
    const field = valueFrom && (found ?? "");
    variables[name] = field ?? value.replace(/\$\((\w+)\)/g, (all, other) => variables[other] ?? all);
  }
  return variables;
}

/** The content of the files of a pod's ConfigMaps and Secrets, by absolute path. */
export function filesOf(
  { containers, volumes = [] }: PodSpec,
  objects: readonly KubernetesObject[],
): [string, string][] {
  return containers[0].volumeMounts.flatMap(({ name, mountPath }) => {
    const { configMap, secret } = volumes.find((volume) => volume.name === name) ?? {};
    const data = configMap
      ? dataOf(objects, "ConfigMap", configMap.name)
      : secret
        ? dataOf(objects, "Secret", secret.secretName)
        : [];
    return data.map(([key, value]): [string, string] => [`${mountPath}/${key}`, value]);
  });
}
