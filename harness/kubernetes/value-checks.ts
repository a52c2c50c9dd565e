/** What the chart renders for null values, images and cluster names. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parse } from "yaml";
import { chart, render } from "./helm.js";
import { type Container, environmentOf, objectsIn, statefulSetIn } from "./objects.js";
import { variants } from "./variants.js";

type Values = Readonly<Record<string, unknown>>;

const isMap = (value: unknown): value is Values => typeof value === "object" && value !== null && !Array.isArray(value);
const read = (file: string): Values => parse(readFileSync(join(chart, file), "utf8")) as Values;

async function containerOf(values: object): Promise<Container> {
  return statefulSetIn(objectsIn(await render(values))).spec.template.spec.containers[0];
}

export async function checkValues(): Promise<void> {
  checkFallbacks(read("files/fallbacks.yaml"), read("values.yaml"));
  await checkImages();
  await checkClusterNames();
  await checkNulls();
}

function checkFallbacks(fallbacks: Values, defaults: Values): void {
  for (const [key, value] of Object.entries(fallbacks)) {
    if (isMap(value)) checkFallbacks(value, defaults[key] as Values);
    else if (value !== false) assert.deepEqual(value, defaults[key], `the fallback of ${key} is not its default`);
  }
}

/** The values with one of them, or one of the defaults, set to null; each with the path of that one. */
function* withOneNull(values: Values, defaults: Values): Generator<readonly [string, Values]> {
  const inner = (value: unknown): Values => (isMap(value) ? value : {});
  for (const key of Object.keys({ ...defaults, ...values })) {
    yield [key, { ...values, [key]: null }];
    for (const [path, changed] of withOneNull(inner(values[key]), inner(defaults[key]))) {
      yield [`${key}.${path}`, { ...values, [key]: changed }];
    }
  }
}

async function checkNulls(): Promise<void> {
  const defaults = read("values.yaml");
  for (const [path, values] of [
    ...withOneNull({}, defaults),
    ...withOneNull(variants["managed"] as Values, defaults),
  ]) {
    await render(values).then(
      (manifest) => assert.doesNotMatch(manifest, /<nil>|%!|: +[,}]|: $|value: "(\/etc\/etcd\/\w+\/)?"/m, path),
      // A feature that is turned off while its settings remain is refused with advice.
      (error) =>
        assert.match(
          String(error),
          /execution error.*( needs |no effect without|set tls\.peer\.enabled)/,
          `${path}: ${error}`,
        ),
    );
  }
  const probes = Object.keys(await containerOf({ probes: null })).filter((key) => key.endsWith("Probe"));
  assert.deepEqual(probes, ["readinessProbe", "startupProbe"]);
}

async function checkImages(): Promise<void> {
  const digest = `sha256:${"ab".repeat(32)}`;
  for (const [repository, tag, expected] of [
    [`host:5000/a@${digest}`, "", `host:5000/a@${digest}`],
    [`a@${digest}`, "2", `a@${digest}`],
    ["a:1", "", "a:1"],
    ["host:5000/a", "1", "host:5000/a:1"],
    ["a", digest, `a@${digest}`],
    ["a", `1@${digest}`, `a:1@${digest}`],
    ["a@sha256", "ab".repeat(32), `a@${digest}`],
  ]) {
    assert.equal((await containerOf({ image: { repository, tag } })).image, expected);
  }
}

async function checkClusterNames(): Promise<void> {
  const name = "ETCD_INITIAL_CLUSTER_TOKEN";
  for (const [namespace, values, expected] of [
    ["a", {}, "etcd.a"],
    ["b", {}, "etcd.b"],
    ["a", { config: { "initial-cluster-token": "own" } }, "own"],
    ["a", { extraEnv: [{ name, value: "own" }] }, "own"],
  ] as const) {
    const container = await containerOf(values);
    const variables = environmentOf(container, { name: "etcd-0", namespace }, []);
    assert.equal(container.env.filter((each) => each.name === name).length, 1);
    assert.equal(variables[name], expected);
    assert.equal(variables["ETCD_INITIAL_ADVERTISE_PEER_URLS"], "http://etcd-0.etcd-members:2380");
  }
}
