/** Helm from conda-forge, and the chart in deploy/helm. */

import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { linesOf } from "../clients/libraries.js";
import { foreignPrograms, repository } from "../repository.js";

const version = "4.2.0";
const prefix = join(foreignPrograms, `helm-${version}`);
/** Set HELM to the path of another version to test with that. */
export const helmProgram: string = process.env["HELM"] ?? join(prefix, "bin/helm");

export const chart: string = join(repository, "deploy/helm");
export const manifestPath: string = join(repository, "deploy/kubernetes.yaml");

export async function prepareHelm(): Promise<void> {
  if (existsSync(helmProgram)) return;
  await linesOf(["micromamba", "create", "-y", "-q", "-p", prefix, "-c", "conda-forge", `kubernetes-helm=${version}`]);
}

/** Rejects with what Helm printed. It reaches no cluster but that of `kubeconfig`. */
export async function helm(words: readonly string[], values?: object, kubeconfig = "/dev/null"): Promise<string> {
  const env = { HOME: prefix, KUBECONFIG: kubeconfig };
  const running = promisify(execFile)(helmProgram, [...words, ...(values ? ["--values=-"] : [])], { env });
  running.child.stdin?.end(values && JSON.stringify(values));
  return (await running).stdout;
}

export function render(values: object, { release = "etcd", namespace = "default" } = {}): Promise<string> {
  return helm(["template", release, chart, `--namespace=${namespace}`], values);
}

const manifestHead = `# Three members, each with a volume of its own; clients connect to http://etcd:2379. deploy/Dockerfile builds the image.
#   kubectl create secret generic etcd-join --from-literal=token="$(openssl rand -hex 16)"
#   kubectl apply --filename deploy/kubernetes.yaml
#   kubectl exec etcd-0 -- etcdctl doctor
# To scale, change replicas and cluster-size together; see docs/operations/kubernetes.md.
# This file is rendered from deploy/helm by \`npm run soak -- chart --update\`.
`;

/** What deploy/kubernetes.yaml must hold. It can have no secret in it, and nothing that only Helm reads. */
export async function plainManifest(): Promise<string> {
  const rendered = await render({ joinToken: { existingSecret: "etcd-join" }, rollbackCheck: { enabled: false } });
  return `${manifestHead}${rendered.replace(/^(# Source: .*| {2}(annotations: \{ etcd-ts\/)?pod-template: .*)?\n/gm, "")}`;
}
