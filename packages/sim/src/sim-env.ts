/** The world of one incarnation of a member, under virtual time. */

import { createHash, hash } from "node:crypto";
import { crc32c } from "@etcd-ts/api";
import {
  type Bcrypt,
  type Clock,
  type Digest,
  type Env,
  type Logger,
  openBlocks,
  openFormat1,
} from "@etcd-ts/server/internal";
import type { Incarnation } from "./incarnation.js";
import type { SimRandom } from "./random.js";
import { DatabaseContent, SimDatabase } from "./sim-database.js";
import { type DiskContent, type DiskFaults, faultOf, SimDisk, type StorageStep } from "./sim-disk.js";
import type { SimNetworkFabric } from "./sim-network.js";
import { withoutLeafStreams } from "./without-leaf-streams.js";

/** What a machine keeps when its process ends. */
export interface Machine {
  readonly host: string;
  readonly disk: DiskContent;
  readonly databases: Map<string, DatabaseContent>;
  /** Milliseconds of its clock per millisecond of the world. */
  clockRate: number;
  /** Milliseconds of its wall clock before or after the world's. */
  wallOffsetMs: number;
  /** Called once, when that step of its storage begins next. */
  aim: { readonly step: StorageStep | "any"; readonly reached: () => void } | undefined;
}

const digest: Digest = {
  sha1: (bytes) => createHash("sha1").update(bytes).digest(),
  sha256: (bytes) => hash("sha256", bytes, "buffer"),
  startSha256: () => {
    const running = createHash("sha256");
    return { update: (bytes) => void running.update(bytes), finish: () => running.digest() };
  },
  crc32c,
};

/** Quick, and the same in every run; nobody attacks here. */
const bcrypt: Bcrypt = {
  parallelMax: 1,
  hash: async (password) => `$2a$${createHash("sha1").update(password).digest("hex")}`,
  verify: async (password, stored) => Buffer.from(stored).equals(Buffer.from(await bcrypt.hash(password, 4))),
};

/** Nothing shrinks, so blocks travel as they are: what zlib returns may differ between versions of Node. */
const compression: Env["compression"] = { compress: async (bytes) => bytes, decompress: async (bytes) => bytes };

/** Wall time of the world's beginning. */
export const epochMs = 1_700_000_000_000;

export interface SimEnvOptions {
  readonly incarnation: Incarnation;
  readonly machine: Machine;
  readonly random: SimRandom;
  readonly fabric: SimNetworkFabric;
  readonly diskFaults: () => DiskFaults;
  /** Whether a disk write on the event loop takes time. */
  readonly holdsUpLoop: boolean;
  /** Whether the member sends and takes snapshots as row streams. */
  readonly rowStreams?: boolean;
  /** Whether those may hold whole leaves, as they do by default. */
  readonly leafStreams?: boolean;
  /** Whether blocks are never cached, so that reads meet damage. */
  readonly readsFromDisk?: boolean;
  /** Whether blocks are never cached, and are fetched in two seconds out of three. */
  readonly coldDisk?: boolean;
  readonly logger: Logger;
  exited(code: number): void;
}

/** Each machine's name has an address, which is only ever compared. */
const names: Env["dns"] = {
  services: async (name) => Promise.reject(new Error(`lookup ${name}: no such host`)),
  addresses: async (host) => [
    `fd00::${Buffer.from(host)
      .toString("hex")
      .replace(/(.{4})(?=.)/g, "$1:")}`,
  ],
  names: async (address) => Promise.reject(new Error(`lookup ${address}: no such host`)),
};

export function createSimEnv(options: SimEnvOptions): Env {
  const { incarnation, machine, random, fabric, diskFaults, logger } = options;
  const { world } = incarnation;
  const began = (step: StorageStep): void => {
    const { aim } = machine;
    if ((aim?.step !== step && aim?.step !== "any") || !incarnation.alive) return;
    machine.aim = undefined;
    aim.reached();
  };
  const clock: Clock = {
    now: () => incarnation.now * machine.clockRate,
    wallTime: () => epochMs + world.now + machine.wallOffsetMs,
    setTimer: (delayMs, callback) => incarnation.setTimer(delayMs / machine.clockRate, callback),
    defer: (callback) => incarnation.defer(callback),
  };
  const network = fabric.connect(machine.host, incarnation);
  return {
    clock,
    random,
    disk: new SimDisk(machine.disk, incarnation, random.split("disk"), diskFaults, {
      holdsUpLoop: options.holdsUpLoop,
      began,
      renamed: (from, to) => {
        for (const [directory, content] of [...machine.databases]) {
          if (directory !== from && !directory.startsWith(`${from}/`)) continue;
          machine.databases.delete(directory);
          machine.databases.set(to + directory.slice(from.length), content);
        }
      },
      removed: (path) => {
        for (const directory of [...machine.databases.keys()]) {
          if (directory === path || directory.startsWith(`${path}/`)) machine.databases.delete(directory);
        }
      },
    }),
    openDatabase: async (directory, { isReadOnly = false } = {}) => {
      let content = machine.databases.get(directory);
      if (content === undefined) {
        content = new DatabaseContent();
        machine.databases.set(directory, content);
      }
      const database = new SimDatabase(content, incarnation, random.split("database"), {
        latencyMs: () => diskFaults().latencyMs * 4,
        began: () => began("commit"),
        fault: () => faultOf(diskFaults(), directory),
      });
      if (content.format === 1)
        return openFormat1(database, {
          path: directory,
          crc32c,
          isReadOnly,
          pause: () => incarnation.complete(0, () => {}),
        });
      if (options.coldDisk) database.makeCold();
      const cacheBytes = options.readsFromDisk || options.coldDisk ? 0 : undefined;
      return openBlocks(database, { path: directory, crc32c, cacheBytes });
    },
    network: options.leafStreams === false ? withoutLeafStreams(network) : network,
    dns: names,
    digest,
    compression: options.rowStreams === true ? compression : undefined,
    bcrypt,
    openJwtKey: async () => Promise.reject(new Error("no keys here")),
    logger,
    process: { exit: (code) => options.exited(code), onSignal: () => {} },
  };
}
