/**
 * `npm run soak -- chart [--sample] [--update] [--earlier DIRECTORY] [PART...]`: the Helm chart, without running its pods.
 *
 * The part `render` lints and renders it, and compares deploy/kubernetes.yaml with it; `--update` rewrites that file, and
 * `--sample` does no more. `api-server` installs it in a kube-apiserver, and `control-plane` adds the controllers and the
 * scheduler. All need micromamba. `npm run soak -- kubernetes` runs its pods.
 */

import assert from "node:assert/strict";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { families } from "@etcd-ts/server/internal";
import { checkWithApiServer } from "../../harness/kubernetes/api-server-checks.js";
import { checkWithControlPlane } from "../../harness/kubernetes/control-plane-checks.js";
import { chart, helm, manifestPath, plainManifest, prepareHelm, render } from "../../harness/kubernetes/helm.js";
import { environmentOf, objectsIn, secret, statefulSetIn } from "../../harness/kubernetes/objects.js";
import { checkValues } from "../../harness/kubernetes/value-checks.js";
import { refusedValues, variants } from "../../harness/kubernetes/variants.js";
import { buildPreviousRelease, previousRelease } from "../../harness/operate/earlier-build.js";
import { repository } from "../../harness/repository.js";
import type { SoakResult } from "../soak.js";

const parts = ["render", "api-server", "control-plane"];

export async function run(args: string[]): Promise<SoakResult> {
  const options = { sample: { type: "boolean" }, update: { type: "boolean" }, earlier: { type: "string" } } as const;
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true });
  const chosen = values.sample || values.update ? ["render"] : positionals.length > 0 ? positionals : parts;
  if (!chosen.every((part) => parts.includes(part))) throw new Error(`the parts are ${parts.join(", ")}`);
  const earlier = values.earlier ?? previousRelease;
  await prepareHelm();
  if (values.update) writeFileSync(manifestPath, await plainManifest());
  if (values.earlier === undefined && chosen.includes("api-server")) buildPreviousRelease();
  const totals = { passed: 0, failed: 0 };
  for (const part of chosen) {
    const check = async (): Promise<void> => {
      if (part === "render") await checkRendering();
      else if (part === "api-server") await checkWithApiServer(manifestOf(earlier));
      else await checkWithControlPlane();
    };
    const error = await check().catch(String);
    console.log(error === undefined ? `ok ${part}` : `FAILED ${part}: ${error}`);
    totals[error === undefined ? "passed" : "failed"]++;
  }
  return totals;
}

const manifestOf = (build: string): string => readFileSync(join(build, "deploy/kubernetes.yaml"), "utf8");

async function checkRendering(): Promise<void> {
  const stale = "deploy/kubernetes.yaml is stale: run `npm run soak -- chart --update`";
  assert(manifestOf(repository) === (await plainManifest()), stale);
  const { version } = JSON.parse(readFileSync(join(repository, "package.json"), "utf8")) as { version: string };
  assert(manifestOf(repository).includes(`image: "etcd-ts:${version}"`), "the chart's appVersion is not the package's");
  const reference = readFileSync(join(repository, "docs/reference/configuration.md"), "utf8");
  for (const values of Object.values(variants)) {
    await helm(["lint", "--strict", chart], values);
    const manifest = await render(values);
    const [container] = statefulSetIn(objectsIn(manifest)).spec.template.spec.containers;
    const variables = environmentOf(container, { name: "etcd-0", namespace: "default" }, [secret("s3", {})]);
    for (const [name, value] of Object.entries(variables).filter(([each]) => each.startsWith("ETCD_"))) {
      assert(reference.includes(`\`--${name.slice(5).toLowerCase().replaceAll("_", "-")}\``), `${name} is no flag`);
      assert.doesNotMatch(value, /\$\(|\de\+\d/);
    }
    for (const [, metric] of manifest.matchAll(/\b(etcd_\w+?)(?:_bucket|_count)?\{/g)) {
      assert(
        families.some(({ name }) => name === metric),
        `${metric} is no metric`,
      );
    }
  }
  for (const [values, error] of refusedValues) await assert.rejects(render(values), error);
  // Volume claims may have been expanded since the installation.
  await helm(["template", "etcd", chart, "--is-upgrade"], { config: { "quota-backend-bytes": 8589934592 } });
  await checkPeerFlags();
  await checkNetworkPolicy();
  await checkValues();
  await checkAsDependency();
}

/** Values that set these flags themselves keep them. */
async function checkPeerFlags(): Promise<void> {
  const [skip, host, name] = ["SKIP_CLIENT_SAN_VERIFICATION", "CERT_ALLOWED_HOSTNAME", "CERT_ALLOWED_CN"];
  for (const [values, expected] of [
    [{}, [`${host}=$(ETCD_NAME).etcd-members`, `${skip}=true`]],
    [{ config: { "peer-skip-client-san-verification": false } }, [`${skip}=false`]],
    [{ config: { "peer-cert-allowed-hostname": "a" } }, [`${host}=a`, `${skip}=true`]],
    [{ extraEnv: [{ name: `ETCD_PEER_${name}`, value: "a" }] }, [`${name}=a`, `${skip}=true`]],
  ] as const) {
    const manifest = await render({ ...values, tls: { peer: { enabled: true, secretName: "peer" } } });
    const { env } = statefulSetIn(objectsIn(manifest)).spec.template.spec.containers[0];
    const flags = env.map((each) => `${each.name.replace("ETCD_PEER_", "")}=${each.value}`);
    assert.deepEqual(flags.filter((flag) => /^(SKIP|CERT_ALLOWED)_/.test(flag)).sort(), expected);
  }
}

async function checkNetworkPolicy(): Promise<void> {
  const clientsFrom = [{ namespaceSelector: { matchLabels: { team: "a" } } }];
  const objects = objectsIn(await render({ networkPolicy: { enabled: true, clientsFrom, metricsFrom: "everybody" } }));
  const { ingress } = (objects.find(({ kind }) => kind === "NetworkPolicy")?.spec ?? {}) as {
    ingress: { ports: { port: number }[]; from?: object[] }[];
  };
  const sources = (number: number): unknown =>
    ingress
      .filter(({ ports }) => ports.some(({ port }) => port === number))
      .flatMap(({ from }) => from ?? (["all"] as unknown[]));
  const app = (name: string): object => ({ podSelector: { matchLabels: { app: name } } });
  assert.deepEqual(sources(2380), [app("etcd")]);
  assert.deepEqual(sources(2379), [app("etcd"), ...clientsFrom]);
  assert.deepEqual(sources(2381), [app("etcd"), app("etcd-rollback"), "all"]);
}

/** The parent is named etcd, and has the helper that `helm create` gives such a chart. */
async function checkAsDependency(): Promise<void> {
  const parent = mkdtempSync(join(tmpdir(), "etcd-chart-"));
  try {
    const dependencies = [{ name: "etcd-ts", version: ">=0.0.0-0", condition: "etcd-ts.enabled" }];
    writeFileSync(
      join(parent, "Chart.yaml"),
      JSON.stringify({ apiVersion: "v2", name: "etcd", version: "1.0.0", dependencies }),
    );
    mkdirSync(join(parent, "templates"));
    writeFileSync(join(parent, "templates/_helpers.tpl"), '{{ define "etcd.name" }}parent{{ end }}');
    cpSync(chart, join(parent, "charts/etcd-ts"), { recursive: true });
    const objects = async (enabled: boolean) =>
      objectsIn(await helm(["template", "shop", parent], { global: { a: 1 }, "etcd-ts": { enabled, replicas: 5 } }));
    const { metadata, spec } = statefulSetIn(await objects(true));
    assert.deepEqual([metadata.name, spec.replicas], ["shop-etcd", 5]);
    assert.deepEqual(await objects(false), []);
  } finally {
    rmSync(parent, { recursive: true });
  }
}
