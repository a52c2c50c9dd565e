/** Servers to hold the client and its services against. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { startEtcd } from "@etcd-ts/server";
import { freePort } from "../ports.js";
import { foreignPrograms } from "../repository.js";

export interface Server {
  readonly endpoint: string;
  close(): Promise<void>;
}

const oracle = join(foreignPrograms, "etcd");

type Flags = Readonly<Record<string, string>>;

async function flagsOf(directory: string): Promise<Record<string, string>> {
  const [client, peer] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  return {
    "data-dir": directory,
    "listen-client-urls": client,
    "advertise-client-urls": client,
    "listen-peer-urls": peer,
    "initial-advertise-peer-urls": peer,
    "initial-cluster": `default=${peer}`,
  };
}

async function startOurs(more: Flags = {}): Promise<Server> {
  const directory = mkdtempSync(join(tmpdir(), "etcd-ts-client-"));
  const flags = { ...(await flagsOf(directory)), ...more };
  const etcd = await startEtcd(flags);
  return {
    endpoint: flags["listen-client-urls"] ?? "",
    close: async () => {
      await etcd.close();
      rmSync(directory, { recursive: true });
    },
  };
}

async function startOracle(more: Flags = {}): Promise<Server> {
  const directory = mkdtempSync(join(tmpdir(), "etcd-client-"));
  const flags = { ...(await flagsOf(directory)), ...more };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const child: ChildProcess = spawn(oracle, args, { stdio: "ignore" });
  await once(child, "spawn");
  const exited = once(child, "exit");
  await listening(new URL(flags["listen-client-urls"] ?? ""));
  return {
    endpoint: flags["listen-client-urls"] ?? "",
    close: async () => {
      child.kill("SIGKILL");
      await exited;
      rmSync(directory, { recursive: true });
    },
  };
}

/** Resolves when somebody accepts connections there. */
async function listening({ hostname: host, port }: URL): Promise<void> {
  const isListening = (): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = connect({ host, port: Number(port) }, () => {
        socket.destroy();
        resolve(true);
      });
      socket.once("error", () => resolve(false));
    });
  while (!(await isListening())) await setTimeout(10);
}

/** What a contract is held against, named, and how to start one. */
export interface Subject {
  readonly name: string;
  /** Rather with these flags than with its own. */
  start(flags?: Flags): Promise<Server>;
}

export const ourMember: Subject = { name: "our member", start: startOurs };

/** The server that the vitest project asks for: our member, or Go etcd where it has been built. */
export const subject: Subject =
  process.env["CONTRACT_SUBJECT"] === "go" ? { name: "Go etcd", start: startOracle } : ourMember;
