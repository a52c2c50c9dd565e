/** Deployments whose pods can be found among a machine's processes, so that a check need not trust their stored status. */

import assert from "node:assert/strict";
import { pauseImage } from "./images.js";
import type { Machine } from "./machine.js";
import { waitFor } from "./wait.js";

/** Creates a namespace with a Deployment for each machine, which has the machine's name and one pod on it. */
export async function deploy(machines: readonly Machine[], namespace: string): Promise<void> {
  const first = machines[0] ?? assert.fail("no machine was given");
  const items = machines.map(({ name }) => deploymentOn(name));
  first.write("workload.json", JSON.stringify({ apiVersion: "v1", kind: "List", items }));
  await first.run(`
    kubectl create namespace ${namespace}
    kubectl --namespace=${namespace} create --validate=false --filename=workload.json`);
}

/** Waits until each machine runs `count` pods of the namespace, and the API has just those as ready. Returns their uids. */
export async function expectPods(
  machines: readonly Machine[],
  namespace: string,
  count: number,
): Promise<readonly string[]> {
  const uids: string[] = [];
  for (const machine of machines) {
    const found = await waitFor(`${count} pods of ${namespace} on ${machine.name}`, async () => {
      const { stdout } = await machine.attempt(`pgrep --list-full --full '^sh .* ${namespace}/'`);
      const running = [...(stdout.match(/[0-9a-f-]{36}$/gm) ?? [])].sort();
      assert.equal(running.length, count);
      const listed = await machine.run(`kubectl --namespace=${namespace} get pods --selector=machine=${machine.name} \
        --output=jsonpath='{range .items[*]}{.metadata.uid}={.status.containerStatuses[0].ready} {end}'`);
      assert.deepEqual(
        [...(listed.match(/\S+/g) ?? [])].sort(),
        running.map((uid) => `${uid}=true`),
      );
      return running;
    });
    uids.push(...found);
  }
  return uids;
}

function deploymentOn(machine: string): object {
  const labels = { machine };
  const env = ["namespace", "uid"].map((name) => ({
    name,
    valueFrom: { fieldRef: { fieldPath: `metadata.${name}` } },
  }));
  const command = ["sh", "-c", "sleep infinity; exit", "$(namespace)/$(uid)"];
  const spec = {
    nodeSelector: { "kubernetes.io/hostname": machine },
    tolerations: [{ operator: "Exists" }],
    terminationGracePeriodSeconds: 1,
    containers: [{ name: "main", image: pauseImage, env, command }],
  };
  return {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: machine },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  };
}
