/** `etcdctl member replace`: a dead member by one on the same address, a live one by another, while clients write. */

import { spawn } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../repository.js";
import { type Kind, Program } from "./program.js";
import type { Row } from "./row.js";

/** Runs our etcdctl; `onText` sees all that it has printed so far. */
function ourEtcdctl(words: readonly string[], onText: (text: string) => void = () => {}): Promise<string> {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, [join(repository, "bin/etcdctl"), ...words]);
    let text = "";
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding("utf8").on("data", (part: string) => {
        text += part;
        onText(text);
      });
    }
    child.once("close", () => resolve(text));
  });
}

async function ask(endpoint: string, ...words: readonly string[]): Promise<string> {
  return (await ourEtcdctl([`--endpoints=${endpoint}`, ...words])).trim();
}

/** The words of a command of docs/operations/replace.md, with what the page's examples stand for. */
function recipe(which: "dead" | "moves", id: string, next: Program): string[] {
  const page = readFileSync(join(repository, "docs/operations/replace.md"), "utf8");
  const command = [...page.matchAll(/^etcdctl (member replace .*)$/gm)][which === "dead" ? 0 : 1]?.[1] ?? "";
  const meant = {
    "8e9e05c52164694d": id,
    m4: next.name,
    "--peer-urls=http://10.0.0.4:2380": `--peer-urls=${next.peerUrl}`,
  };
  return command.split(" ").map((word) => meant[word as keyof typeof meant] ?? word);
}

/** The flags that the printed variables stand for. */
function printedFlags(text: string): Record<string, string> | undefined {
  if (!text.includes("ETCD_INITIAL_CLUSTER_STATE=")) return undefined;
  return Object.fromEntries(
    [...text.matchAll(/^ETCD_(\w+)="(.*)"$/gm)].map(([, name = "", value = ""]) => [
      name.toLowerCase().replaceAll("_", "-"),
      value,
    ]),
  );
}

async function startThree(kind: Kind): Promise<readonly Program[]> {
  const members = await Promise.all(["m1", "m2", "m3"].map((name) => Program.place(kind, name)));
  const cluster = { "initial-cluster": members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",") };
  for (const member of members) member.start(cluster);
  for (const member of members) await member.ready();
  return members;
}

async function memberId({ name, clientUrl }: Program): Promise<string> {
  const list = await ask(clientUrl, "member", "list");
  return (
    list
      .split("\n")
      .find((line) => line.includes(` ${name},`))
      ?.split(",")[0] ?? ""
  );
}

/** Replaces a member by a program, which is started as the command says; which steps it told of. */
async function replaceBy(asked: readonly Program[], words: readonly string[], next: Program): Promise<string> {
  const endpoints = `--endpoints=${asked.map(({ clientUrl }) => clientUrl).join(",")}`;
  let isStarted = false;
  const text = await ourEtcdctl([endpoints, ...words], (printed) => {
    const flags = isStarted ? undefined : printedFlags(printed);
    if (flags === undefined) return;
    isStarted = true;
    next.start(flags);
  });
  const steps = [...text.matchAll(/^Member \w+ .*?(removed|learner|started|promoted)/gm)].map(([, step]) => step);
  return steps.length < 4 ? text : steps.join(", ");
}

/** The names of the voters, and whether each of them answers. */
async function voters(members: readonly Program[]): Promise<string> {
  const [first] = members as [Program];
  const list = (await ask(first.clientUrl, "member", "list")).split("\n");
  const names = list.filter((line) => line.endsWith(" false")).map((line) => line.split(", ")[2]);
  const responses = await Promise.all(members.map(({ clientUrl }) => ask(clientUrl, "get", "a")));
  return `${names.sort().join(" ")}: ${responses.every((response) => response === "a\n1") ? "all serve" : responses.join()}`;
}

async function replaceDead(kind: Kind): Promise<string> {
  const members = await startThree(kind);
  const [dead, ...rest] = members as [Program, Program, Program];
  await ask(rest[0].clientUrl, "put", "a", "1");
  const id = await memberId(dead);
  await dead.stop("SIGKILL");
  rmSync(dead.dataDirectory, { recursive: true });
  // The dead one's endpoint is named too, as in an operator's settings.
  const steps = await replaceBy(members, recipe("dead", id, dead), dead);
  await dead.ready();
  const seen = `${steps}; ${await voters(members)}`;
  for (const member of members) await member.remove();
  return seen;
}

/** The leader moves, which is the most that can be asked. */
async function moveLeader(kind: Kind): Promise<string> {
  const members = await startThree(kind);
  const [first] = members as [Program];
  await ask(first.clientUrl, "put", "a", "1");
  const states = await Promise.all(members.map(({ clientUrl }) => ask(clientUrl, "endpoint", "status")));
  const old = members.find((_, i) => states[i]?.split(", ").includes("true")) ?? first;
  const rest = members.filter((member) => member !== old);
  const next = await Program.place(kind, "m4");
  const steps = await replaceBy(members, recipe("moves", await memberId(old), next), next);
  const seen = `${steps}; ${(await voters([...rest, next])).replace(/m\d m\d m4/, "two and m4")}`;
  const ended = `the old one ends: ${(await old.ended()) !== "runs on"}`;
  for (const member of [...members, next]) await member.remove();
  return `${seen}; ${ended}`;
}

export const replacingRows: readonly Row[] = [
  {
    name: "member replace, of a dead one at its own address",
    observe: replaceDead,
    expected: "removed, learner, started, promoted; m1 m2 m3: all serve",
  },
  {
    name: "member replace, of a leader that moves",
    observe: moveLeader,
    expected: "learner, started, promoted, removed; two and m4: all serve; the old one ends: true",
  },
];
