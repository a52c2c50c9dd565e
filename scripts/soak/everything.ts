/**
 * Real processes with every feature on (see harness/everything/site.ts) go through rounds of faults that a seed draws.
 * After each round the promises of docs/guarantees.md are checked. At the end of a seed all members are destroyed and
 * founded again from the backups. The seed fixes the faults, but not the timing. Odd seeds have RSA-2048
 * certificates and a thousand leases.
 *
 *   node build/scripts/soak.js everything [--minutes 60 | --seeds N] [--seed 1] [--rounds 10] [--fault NAME,...]
 *                                         [--earlier DIRECTORY]
 *
 * `--fault` names the member faults, which then come in that order. With `--earlier`, a built release, the members begin on
 * that release, and the first round upgrades them. Needs Go's etcdctl, gcc, OpenSSL, `ip`, `tc`, and user namespaces.
 */

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import type { Etcd } from "@etcd-ts/client";
import { s3Environment } from "../../harness/backups/mock-s3.js";
import { delay } from "../../harness/cluster/cluster.js";
import { type Fault, memberFaults, otherFaults, upgrade } from "../../harness/everything/faults.js";
import { Instances } from "../../harness/everything/instances.js";
import { Programs } from "../../harness/everything/programs.js";
import * as promises from "../../harness/everything/promises.js";
import { type Machine, Site } from "../../harness/everything/site.js";
import { memberEnvironment } from "../../harness/member.js";
import { isInNamespaces, runInNamespaces } from "../../harness/network/namespaces.js";
import { seededDraw } from "../../harness/random.js";
import { repository } from "../../harness/repository.js";
import type { SoakResult } from "../soak.js";

interface Plan {
  readonly rounds: number;
  /** Empty when the seed draws them. */
  readonly faults: readonly string[];
  readonly earlier: string | undefined;
}

interface Run {
  readonly site: Site;
  readonly root: Etcd;
  readonly clients: ReadonlyMap<Machine, Etcd>;
  readonly programs: Programs;
  readonly instances: Instances | undefined;
  readonly draw: (count: number) => number;
}

export async function run(args: string[]): Promise<SoakResult> {
  const text = { type: "string" } as const;
  const { values } = parseArgs({
    args,
    options: { minutes: text, seeds: text, seed: text, rounds: text, fault: text, earlier: text },
  });
  const { seed = "1", rounds = "10", fault, earlier } = values;
  const faults = fault?.split(",") ?? [];
  if (!faults.every((name) => name in memberFaults)) throw new Error(`faults: ${Object.keys(memberFaults).join(", ")}`);
  if (isInNamespaces()) return runSeed(Number(seed), { rounds: Number(rounds), faults, earlier });
  const endMs = performance.now() + Number(values.minutes ?? (values.seeds ? Number.POSITIVE_INFINITY : 60)) * 60_000;
  const totals = { passed: 0, failed: 0 };
  for (let count = 0; count < Number(values.seeds ?? Number.POSITIVE_INFINITY) && performance.now() < endMs; count++) {
    const words = ["everything", ...args, `--seed=${Number(seed) + count}`];
    totals[runInNamespaces(words, { "resolv.conf": "" }) ? "passed" : "failed"]++;
  }
  return totals;
}

async function runSeed(seed: number, { rounds, faults, earlier }: Plan): Promise<SoakResult> {
  for (const environment of [process.env, memberEnvironment]) Object.assign(environment, s3Environment);
  const random = seededDraw(seed);
  const draw = (count: number): number => Math.floor(random() * count);
  const directory = mkdtempSync(join(tmpdir(), `etcd-everything-${seed}-`));
  const isOdd = seed % 2 === 1;
  const site = await Site.create(directory, { isEncrypted: draw(2) === 1, hasRsaKeys: isOdd });
  const clients = new Map(site.machines.map((machine) => [machine, site.connect(machine.clientUrl)]));
  const root = site.connect(site.endpoints);
  const instances = isOdd ? new Instances(site, root) : undefined;
  const run = { site, clients, draw, root, instances, programs: new Programs(site) };
  let passed = 0;
  try {
    if (earlier !== undefined) for (const machine of site.machines) machine.release = resolve(earlier);
    for (const { service } of [...site.members, ...site.proxies]) service.start();
    await promises.becomesWhole(site);
    await run.programs.start(run.root);
    const first = earlier === undefined ? [] : ["upgrade"];
    for (let safeRevision = await checkPromises(run); passed < rounds; passed++) {
      process.stdout.write(`seed ${seed}, round ${passed + 1}: `);
      await suffer(run, safeRevision, first[passed] ?? faults[(passed - first.length) % faults.length]);
      safeRevision = await checkPromises(run);
    }
    console.log(`seed ${seed}: all members are destroyed, after ${run.programs.load.acknowledged.size} puts`);
    await rebuild(run);
  } catch (error) {
    console.log(`✗ ${error instanceof Error ? error.stack : String(error)}\n  The logs are in ${directory}`);
    return { passed, failed: 1 };
  } finally {
    instances?.stop();
    await site.close();
  }
  rmSync(directory, { recursive: true });
  return { passed: passed + 1, failed: 0 };
}

async function suffer(
  { site, programs, instances, draw }: Run,
  safeRevision: number,
  only: string | undefined,
): Promise<void> {
  const pick = (faults: Readonly<Record<string, Fault>>): string =>
    Object.keys(faults)[draw(Object.keys(faults).length)] ?? "";
  const victim = site.members[draw(site.size)] as Machine;
  const others = site.members.filter((machine) => machine !== victim);
  const scene = { site, victim, others, draw, safeRevision, constants: [...programs.constants.values()] };
  const besides = new Set(Array.from({ length: draw(3) }, () => pick(otherFaults)));
  const names = [...besides, only ?? pick(memberFaults)];
  const faults = names.map((name) => ({ ...memberFaults, ...otherFaults, upgrade })[name] as Fault);
  console.log(`${names.join(", ")} at ${victim.name} of ${site.size}`);
  if (instances !== undefined) instances.mayHaveExpired = faults.some(({ delaysRenewals }) => delaysRenewals);
  const heals = [];
  for (const fault of faults) heals.push(await fault.inject(scene));
  await delay(3000 + draw(7000));
  if (faults.some(({ isOutage }) => isOutage)) {
    const { code } = await site.etcdctl("ours", ["doctor"]);
    assert.notEqual(code, 0, `doctor reports a healthy cluster while ${victim.name} is down`);
  }
  await Promise.all(heals.map((heal) => heal?.()));
}

/** Returns a revision that every watch has passed. */
async function checkPromises({ site, root, clients, programs, instances, draw }: Run): Promise<number> {
  await promises.becomesWhole(site);
  // The operator stops the members that a lower size has removed.
  await Promise.all(site.machines.slice(site.size).map(({ service }) => service.stop()));
  await promises.membersAgree(site, clients, programs);
  await promises.becomesWhole(site);
  const safeRevision = [...programs.load.acknowledged.values()].at(-1)?.revision ?? 1;
  await promises.programsGoOn(programs, root);
  // Releases before 1.4 cannot carry so many leases with peer TLS, so the instances start after the upgrade.
  if (site.members.every(({ release }) => release === repository)) await instances?.check();
  await promises.backupsRestore(site, root, draw);
  return safeRevision;
}

/** Once the backup is reported to be current, nothing that was acknowledged may be lost with the members. */
async function rebuild({ site, root, programs, instances, draw }: Run): Promise<void> {
  instances?.stop();
  await programs.stop();
  await promises.backupsRestore(site, root, draw);
  await Promise.all(site.machines.map(({ service }) => service.stop()));
  for (const machine of site.members) {
    rmSync(machine.dataDirectory, { recursive: true });
    machine.flags = [`--restore-from=${site.backupUrl}`, `--restore-identity-file=${site.file("identity")}`];
    machine.service.start();
  }
  await promises.becomesWhole(site);
  const clients = new Map(site.members.map((machine) => [machine, site.connect(machine.clientUrl)]));
  await promises.membersAgree(site, clients, programs);
}
