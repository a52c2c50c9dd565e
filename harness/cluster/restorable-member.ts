/** A single embedded member that keeps its ports, and so its cluster ID, when it is restored. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { EtcdClient } from "@etcd-ts/client";
import { startEtcd } from "@etcd-ts/server";
import { expect, onTestFinished } from "vitest";
import { freePort } from "../ports.js";
import { etcdctl } from "../programs/etcdctl.js";
import { etcdutl } from "../programs/tools.js";

export interface RestorableMember {
  readonly root: string;
  readonly dataDir: string;
  readonly endpoint: string;
  readonly client: EtcdClient;
  start(flags?: Readonly<Record<string, string>>): Promise<void>;
  stop(): Promise<void>;
  /** Resolves with the path of the snapshot. */
  save(): Promise<string>;
  /** Stops the member, replaces its data and starts it. */
  restore(file: string, ...flags: readonly string[]): Promise<void>;
}

/** It is removed when the test ends. */
export async function restorableMember(flags: Readonly<Record<string, string>> = {}): Promise<RestorableMember> {
  const root = mkdtempSync(`${tmpdir()}/etcd-ts-restorable-`);
  const [endpoint, peer] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  const dataDir = `${root}/data`;
  const identity = { "data-dir": dataDir, "initial-advertise-peer-urls": peer, "initial-cluster": `default=${peer}` };
  const ports = { "listen-client-urls": endpoint, "advertise-client-urls": endpoint, "listen-peer-urls": peer };
  const client = new EtcdClient({ endpoints: [endpoint], timeoutMs: 60_000 });
  let etcd: Awaited<ReturnType<typeof startEtcd>> | undefined;
  const member: RestorableMember = {
    ...{ root, dataDir, endpoint, client },
    start: async (more) => {
      etcd = await startEtcd({ ...identity, ...ports, ...flags, ...more });
    },
    stop: async () => etcd?.close(),
    save: async () => {
      expect(await etcdctl(endpoint, ["snapshot", "save", `${root}/saved.db`])).toMatchObject({ exit: 0 });
      return `${root}/saved.db`;
    },
    restore: async (file, ...more) => {
      await member.stop();
      rmSync(dataDir, { recursive: true });
      const words = Object.entries(identity).map(([name, value]) => `--${name}=${value}`);
      expect(etcdutl("snapshot", "restore", file, ...words, ...more)).toMatchObject({ status: 0 });
      await member.start();
    },
  };
  onTestFinished(async () => {
    client.close();
    await member.stop();
    rmSync(root, { recursive: true });
  });
  await member.start();
  return member;
}
