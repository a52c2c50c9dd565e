/**
 * A member for the program it runs in:
 *
 *     await using etcd = await startEtcd({ memory: true });
 *     await etcd.client.keyspace("colors/").put("sky", "blue");
 *
 * With `memory` no disk is touched, and all is gone after `close`. Several members may run in one process.
 */

import { isEtcdError } from "@etcd-ts/api";
import { AlarmType } from "@etcd-ts/api/etcdserverpb";
import { connect, type EtcdClient, type Etcd as EtcdConnection } from "@etcd-ts/client";
import { BootstrapError } from "../config/bootstrap-error.js";
import { configFromFlags } from "../config/load-config.js";
import type { MemberConfig } from "../config/member-config.js";
import { trustedOwnClient } from "../rpc/trusted-own-client.js";
import { type Etcd, type StartOptions, startMember } from "./embed.js";

/** All of etcd's flags may be given too, by name, their values as on the command line. */
export interface EmbedOptions {
  /** Keeps everything in memory. */
  readonly memory?: boolean;
  /** Where data are kept; they are there again at the next start. */
  readonly dataDir?: string;
  /** Where clients reach the member. Default: 127.0.0.1 at a port that the system chooses; with `data-dir`, 2379 if free. */
  readonly clientUrl?: string;
  readonly [flag: string]: string | number | boolean | undefined;
}

/** A member that runs in this process, with a client of its own. */
export interface EmbeddedEtcd extends Etcd, AsyncDisposable {
  /** Other clients can connect to these URLs. They are the same as `clientUrls`. */
  readonly endpoints: readonly string[];
  /** Connected to the member; closed with it. */
  readonly client: EtcdConnection;
  /**
   * Deletes all keys, leases, users and roles, forgets idempotency keys, disarms alarms and turns authentication off. Revisions
   * go on.
   */
  reset(): Promise<void>;
}

const anyPort = "http://127.0.0.1:0";
/** A program that sets one of these flags has chosen where other members find this one. */
const peerFlags = ["listen-peer-urls", "initial-advertise-peer-urls", "initial-cluster", "discovery", "discovery-srv"];
const clientFlags = ["listen-client-urls", "advertise-client-urls"];

/** Starts a member and resolves when it is ready. Rejects with `BootstrapError` when the options are not valid. */
export async function startEtcd(options: EmbedOptions, startOptions: StartOptions = {}): Promise<EmbeddedEtcd> {
  return (await startOwnedEtcd(options, startOptions)).etcd;
}

export interface OwnedEtcd {
  readonly etcd: EmbeddedEtcd;
  /** Makes a client that outlives the member. */
  connect(endpoints: readonly string[]): EtcdConnection;
  /** Gives `work` a client within the process that needs no permissions. */
  asOwner<T>(work: (owner: EtcdClient) => Promise<T>): Promise<T>;
}

export async function startOwnedEtcd(options: EmbedOptions, startOptions: StartOptions = {}): Promise<OwnedEtcd> {
  if (options === undefined || options === null || (typeof options === "string" && options !== "")) {
    throw new BootstrapError(
      'startEtcd needs options: write startEtcd({ memory: true }) or startEtcd({ dataDir: "PATH" })',
    );
  }
  const { config, etcd } = await startOnFreePorts(portChoices(options), startOptions);
  const client = connect(etcd.clientUrls);
  const close = async (): Promise<void> => {
    client.close();
    await etcd.close();
  };
  const asOwner: OwnedEtcd["asOwner"] = (work) => {
    const owner = trustedOwnClient(etcd.member, config);
    return work(owner).finally(() => owner.close());
  };
  const embedded: EmbeddedEtcd = {
    clientUrls: etcd.clientUrls,
    // A recovery replaces it.
    get member() {
      return etcd.member;
    },
    endpoints: etcd.clientUrls,
    client,
    close,
    [Symbol.asyncDispose]: close,
    reset: async () => {
      await asOwner(deleteAll);
      etcd.member.retries.forgetChosenKeys();
    },
  };
  return { etcd: embedded, connect, asOwner };
}

/** Tries the next choice when a port is in use. Ports are bound before any data are written. */
async function startOnFreePorts(
  [flags = {}, ...others]: readonly EmbedOptions[],
  startOptions: StartOptions,
): Promise<{ readonly config: MemberConfig; readonly etcd: Etcd }> {
  const texts = Object.entries(flags).flatMap(([name, value]) =>
    value === undefined ? [] : [[name, String(value)] as const],
  );
  const loaded = configFromFlags(Object.fromEntries(texts));
  if (loaded.kind === "usage") throw new BootstrapError(optionError(loaded.text, flags));
  if (loaded.kind !== "run") throw new BootstrapError(loaded.kind === "refused" ? loaded.error : loaded.text);
  try {
    return { config: loaded.config, etcd: await startMember(loaded.config, startOptions) };
  } catch (error) {
    if (others.length === 0 || !/EADDRINUSE|address already in use/.test(String(error))) throw error;
    return startOnFreePorts(others, startOptions);
  }
}

/** The first line of `usage` names the mistake. The rest is about the command line. */
function optionError(usage: string, flags: EmbedOptions): string {
  const [mistake = ""] = usage.split("\n");
  const name = /^flag provided but not defined: -(.*)/.exec(mistake)?.[1];
  return name === undefined ? mistake : `startEtcd has no option "${name}"; ${adviceFor(name, flags)}`;
}

function adviceFor(name: string, flags: EmbedOptions): string {
  if (/^(client-?)?(port|host|hostname|url|endpoints?)$/i.test(name)) {
    const port = Number(flags[name]);
    return `write clientUrl: "http://127.0.0.1:${Number.isInteger(port) ? port : 2379}"`;
  }
  const flag = name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
  if (flag !== name && !isUnknownFlag(flag)) return `write "${flag}"`;
  return 'it takes memory, dataDir, clientUrl and etcd\'s flags by name, such as "log-level"';
}

function isUnknownFlag(name: string): boolean {
  const loaded = configFromFlags({ [name]: "" });
  return loaded.kind === "usage" && loaded.text.startsWith("flag provided but not defined");
}

async function deleteAll({ auth, kv, lease, maintenance }: EtcdClient): Promise<void> {
  await auth.disable();
  const [{ users }, { roles }, { leases }] = await Promise.all([auth.userList(), auth.roleList(), lease.list()]);
  await Promise.all([
    ...users.map((name) => auth.userDelete(name)),
    ...roles.map((name) => auth.roleDelete(name)),
    ...leases.map(({ id }) => lease.revoke(id).catch(unlessEnded)),
  ]);
  await kv.delete("", { prefix: true });
  for (const { memberId, alarm } of (await maintenance.alarmList()).alarms) {
    await maintenance.alarmDisarm(memberId, alarm === AlarmType.NOSPACE ? "NOSPACE" : "CORRUPT");
  }
}

/** A lease may expire or be revoked by its owner after it was listed. */
export function unlessEnded(error: unknown): void {
  if (!isEtcdError(error) || error.reason !== "leaseNotFound") throw error;
}

/**
 * The flags to start with, best first. With etcd's own flag `data-dir`, a member listens where etcd does if those ports
 * are free. Otherwise the system chooses the ports that the options leave open.
 */
export function portChoices({ dataDir, clientUrl, ...flags }: EmbedOptions): readonly EmbedOptions[] {
  const leaves = (names: readonly string[]): boolean => names.every((name) => flags[name] === undefined);
  const choice = (client: string | undefined, peer: string | undefined): EmbedOptions => ({
    "log-level": "error",
    "data-dir": dataDir,
    ...(leaves(clientFlags) && { "listen-client-urls": client, "advertise-client-urls": client }),
    ...(leaves(peerFlags) && { "listen-peer-urls": peer }),
    ...flags,
  });
  const chosenBySystem = choice(clientUrl ?? anyPort, anyPort);
  return flags["data-dir"] === undefined ? [chosenBySystem] : [choice(clientUrl, undefined), chosenBySystem];
}
