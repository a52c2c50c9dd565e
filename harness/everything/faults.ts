/**
 * What happens to the site: failures, and ordinary actions of an operator. All stay within what the manual promises to
 * survive, provided that at most one of those that cost a vote is in force at a time.
 */

import { cpSync, existsSync, rmSync } from "node:fs";
import { databaseFile, flipBitIn } from "../data-files/damage.js";
import type { DiskFault } from "../disk-faults/shim.js";
import { repository } from "../repository.js";
import { becomesReady } from "./promises.js";
import type { Machine, Site } from "./site.js";

export interface Scene {
  readonly site: Site;
  /** The member that the round's faults strike, and the others. */
  readonly victim: Machine;
  readonly others: readonly Machine[];
  readonly constants: readonly Buffer[];
  /** A revision that every watch has passed. */
  readonly safeRevision: number;
  /** Uniform in [0, count). */
  draw(count: number): number;
}

type Heal = () => unknown;

export interface Fault {
  /** The victim cannot serve while it is in force, so `doctor` must not report a healthy cluster. */
  readonly isOutage?: boolean;
  /** It may keep renewals from the leader for longer than a lease lasts, so leases may expire. */
  readonly delaysRenewals?: boolean;
  /** Returns what ends it, unless the cluster has to recover by itself. */
  inject(scene: Scene): Promise<Heal | undefined> | Heal | undefined;
}

/** Changes the files of a member while it is down. */
async function offline({ service }: Machine, change: () => void): Promise<undefined> {
  await service.stop();
  change();
  service.start();
  return undefined;
}

function copyVolume(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  cpSync(from, to, { recursive: true });
}

async function stopped(machines: readonly Machine[], signal: "SIGTERM" | "SIGKILL"): Promise<Heal> {
  await Promise.all(machines.map(({ service }) => service.stop(signal)));
  return () => machines.map(({ service }) => service.start());
}

function flipBit({ constants, draw }: Scene, { dataDirectory }: Machine): void {
  flipBitIn(dataDirectory, constants[draw(constants.length)] ?? Buffer.of());
}

function dropPackets({ site, victim, others }: Scene, share: number): Heal {
  for (const { host } of others) {
    site.network.drop(victim.host, host, share);
    site.network.drop(host, victim.host, share);
  }
  return () => site.network.heal();
}

function disturbDisk({ disk }: Machine, fault: DiskFault): Heal {
  disk.fault = fault;
  return () => {
    disk.fault = undefined;
  };
}

/** A rolling upgrade to this build, as the manual describes it, except that a member may be killed instead of stopped. */
export const upgrade: Fault = {
  inject: async ({ site, victim, others, draw }) => {
    for (const machine of site.machines) machine.release = repository;
    for (const machine of [victim, ...others]) {
      await machine.service.stop(draw(2) === 0 ? "SIGTERM" : "SIGKILL");
      machine.service.start();
      await becomesReady(machine);
    }
    return undefined;
  },
};

/** Each costs the victim's vote for a while, or more. A round has one of them. */
export const memberFaults: Readonly<Record<string, Fault>> = {
  kill: { isOutage: true, inject: ({ victim }) => stopped([victim], "SIGKILL") },
  stop: { isOutage: true, inject: ({ victim }) => stopped([victim], "SIGTERM") },
  "kill all": { isOutage: true, inject: ({ site }) => stopped(site.members, "SIGKILL") },
  freeze: {
    delaysRenewals: true,
    isOutage: true,
    inject: ({ victim }) => {
      victim.service.signal("SIGSTOP");
      return () => victim.service.signal("SIGCONT");
    },
  },
  partition: { delaysRenewals: true, inject: (scene) => dropPackets(scene, 1) },
  "packet loss": { delaysRenewals: true, inject: (scene) => dropPackets(scene, 0.3) },
  "slow disk": { delaysRenewals: true, inject: ({ victim, draw }) => disturbDisk(victim, `slow ${200 + draw(4000)}`) },
  "stalled disk": { delaysRenewals: true, inject: ({ victim }) => disturbDisk(victim, "hold") },
  "full disk": { delaysRenewals: true, inject: ({ victim }) => disturbDisk(victim, "full") },
  // A clock that is behind finds the certificates not yet valid. The correction is a second step.
  "clock step": {
    delaysRenewals: true,
    inject: ({ site, victim, draw }) => {
      const machines = draw(2) === 0 ? [victim] : site.members;
      const step = (seconds: number): void => {
        for (const { clock } of machines) clock.offsetSeconds = seconds;
      };
      step([-600, -5, 5, 7200][draw(4)] ?? 0);
      return () => step(0);
    },
  },
  wipe: { inject: ({ victim }) => offline(victim, () => rmSync(victim.dataDirectory, { recursive: true })) },
  "lost database": { inject: ({ victim }) => offline(victim, () => rmSync(databaseFile(victim.dataDirectory))) },
  "lost log": {
    inject: ({ victim }) => offline(victim, () => rmSync(`${victim.dataDirectory}/member/wal`, { recursive: true })),
  },
  "flipped bit": { inject: (scene) => offline(scene.victim, () => flipBit(scene, scene.victim)) },
  "two flipped bits": {
    delaysRenewals: true,
    inject: async (scene) => {
      const damaged = [scene.victim, ...scene.others.slice(0, 1)];
      await Promise.all(damaged.map((machine) => offline(machine, () => flipBit(scene, machine))));
      return undefined;
    },
  },
  // The first time it only takes the copy. Each later time brings back the copy of the time before.
  "old copy": {
    inject: ({ site, victim }) =>
      offline(victim, () => {
        const [older, newer] = [site.file(`${victim.name}/older`), site.file(`${victim.name}/newer`)];
        copyVolume(victim.dataDirectory, newer);
        if (existsSync(older)) copyVolume(older, victim.dataDirectory);
        copyVolume(newer, older);
      }),
  },
  clone: {
    inject: async ({ site, victim }) => {
      const spare = site.machines.at(-1) as Machine;
      await offline(victim, () => copyVolume(victim.dataDirectory, spare.dataDirectory));
      spare.service.start();
      return () => spare.service.stop();
    },
  },
  "leftover flag": {
    inject: async ({ victim }) => {
      victim.flags = ["--force-new-cluster"];
      await offline(victim, () => {});
      return () => {
        victim.flags = [];
      };
    },
  },
  resize: {
    inject: ({ site }) => {
      site.resize(site.size === 3 ? 5 : 3);
      for (const { service } of site.members) service.start();
      return undefined;
    },
  },
};

/** None costs a vote. A round has up to two of them. Commands may fail, but must do no harm. */
export const otherFaults: Readonly<Record<string, Fault>> = {
  "S3 outage": {
    inject: ({ site, draw }) => {
      const fault = (["busy", "reset", "hang", "lost"] as const)[draw(4)];
      site.s3.fault = () => fault;
      return () => site.s3.heal();
    },
  },
  "DNS outage": {
    delaysRenewals: true,
    inject: ({ site, victim }) => {
      const name = new URL(victim.clientUrl).hostname;
      const entry = site.dns.names.get(name) ?? {};
      site.dns.names.set(name, { fault: "fail" });
      const heal = (): void => {
        clearTimeout(timer);
        site.dns.names.set(name, entry);
      };
      // An upgrade waits for a restarted member, which has no address of the victim and cannot follow it until the outage ends.
      const timer = setTimeout(heal, 30_000);
      return heal;
    },
  },
  "proxies restart": {
    inject: ({ site }) => {
      for (const { service } of site.proxies) service.signal("SIGKILL");
      return undefined;
    },
  },
  "manual backup": {
    inject: ({ site }) => {
      const encryption = site.recipient === undefined ? [] : [`--recipient=${site.recipient}`];
      return command(site, ["backup", site.backupUrl, "--full", ...encryption]);
    },
  },
  compaction: { inject: ({ site, safeRevision }) => command(site, ["compact", String(safeRevision)]) },
  defragmentation: { inject: ({ site }) => command(site, ["defrag"]) },
};

function command(site: Site, words: readonly string[]): Heal {
  const result = site.etcdctl("ours", words);
  return () => result;
}
