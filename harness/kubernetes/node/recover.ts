/** The procedures in which two of three pods lose their volumes, and `etcdctl recover` runs in the third. */

import assert from "node:assert/strict";
import { type Archive, imageRepository, type Operator, smallRequest } from "./operator.js";

interface Loss {
  readonly survivor: string;
  /** For the manual's commands. */
  readonly replacements: Readonly<Record<string, string>>;
}

/** With TLS, authentication and backups. The survivor restarts while it has no quorum. */
export async function recoverSecured(operator: Operator, archive: Archive): Promise<void> {
  await operator.step(`install ${archive.version}`, 3, () => operator.install(archive));
  await operator.step("lose two volumes, restart the survivor, and recover", 3, async () => {
    const { survivor, replacements } = await loseMajority(operator);
    await operator.run(`kubectl delete pod ${survivor}`);
    for (const text of ["-- etcdctl doctor\n", "cd /etc/etcd/peer"]) await expectAdvice(operator, survivor, text);
    const { output } = await operator.attempt(operator.commands("-- etcdctl recover\n", replacements));
    assert.match(output, /a user with the root role/);
    assert.match(await operator.follow(`password)" recover'`, replacements), /^The cluster is recovered\./m);
  });
  await operator.expectHealthy();
  const { name } = await operator.leader();
  await operator.step(`restart ${name}`, 3, () => operator.run(`kubectl delete pod ${name}`));
  await operator.expectHealthy();
}

/** With the chart's default values. */
export async function recoverPlain(operator: Operator, archive: Archive): Promise<void> {
  operator.unpack(archive);
  operator.write("values.yaml", JSON.stringify({ ...smallRequest, image: { repository: imageRepository } }));
  await operator.step(`install ${archive.version}`, 3, () => operator.follow("helm install etcd deploy/helm --values"));
  await operator.step("lose two volumes, and recover", 3, async () => {
    const before = await operator.pods();
    const { survivor, replacements } = await loseMajority(operator);
    assert.match(await operator.follow("-- etcdctl recover\n", replacements), /^The cluster is recovered\./m);
    const [old, now] = [before, await operator.pods()].map((pods) => pods.find(({ name }) => name === survivor));
    assert.deepEqual([now?.uid, now?.restarts], [old?.uid, old?.restarts], "the survivor has restarted");
  });
  await operator.expectHealthy();
}

async function loseMajority(operator: Operator): Promise<Loss> {
  // A recovery keeps only the survivor's writes, and only the leader is sure to have all.
  const { name: survivor } = await operator.leader();
  const lost = (await operator.pods()).map(({ name }) => name).filter((name) => name !== survivor);
  await operator.run(`kubectl delete persistentvolumeclaim data-${lost.join(" data-")} --wait=false`);
  await operator.run(`kubectl delete pod ${lost.join(" ")} --grace-period=1`);
  await operator.run(`kubectl wait pod ${survivor} --for=condition=Ready=false --timeout=10m`);
  await expectAdvice(operator, survivor, "-- etcdctl doctor\n");
  return { survivor, replacements: { "etcd-1": survivor, "etcd-0,etcd-2": lost.join() } };
}

/** `text` is from the manual's command for doctor. */
async function expectAdvice(operator: Operator, pod: string, text: string): Promise<void> {
  const doctor = operator.commands(text).replace(/etcd-\d/g, pod);
  const advice = /quorum: 1 of 3 voting members is reachable.* recover --lost=/s;
  await operator.waitFor("advice of doctor", async () => advice.test((await operator.attempt(doctor)).output));
}
