/** Commands of etcdctl, each as a process against the member of its side. What is measured is that process. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Member } from "../../harness/member.js";
import type { Pod } from "../large/pods.js";
import { type DataName, datasets, recordsOf, sortedRecordsOf } from "./data.js";
import type { ProgramOptions, Usage } from "./meter.js";
import { changing, forBoth, onLeasedKeys, onLeases, perform, writing } from "./plans.js";
import type { Row, Sample, Targets, Trial } from "./row.js";

type Measure = Row["measure"];
type Command = (words: readonly string[], options?: ProgramOptions) => Promise<[Usage, Buffer]>;

const newline = Buffer.from("\n");
const printing: Targets = { cpu: 1.5, memory: 1 };

function etcdctl({ site }: Trial, { endpoint }: Member): Command {
  const first = [...site.build.etcdctl, `--endpoints=${endpoint}`, "--command-timeout=10m"];
  return (words, options) => site.meter.run([...first, ...words], options);
}

function linesOf(lines: readonly Buffer[]): Buffer {
  return Buffer.concat(lines.flatMap((line) => [line, newline]));
}

function checked([usage, output]: [Usage, Buffer], expected: Buffer | string): Sample {
  assert.ok(output.equals(Buffer.from(expected)), `unexpected output: ${output.subarray(0, 200)}`);
  return usage;
}

/** A get of all records. What it prints from the first key on must be the same on every side. */
function getAll(data: DataName, flags: readonly string[], firstKey: (key: Buffer) => string): Measure {
  return async (trial) => {
    const run = etcdctl(trial, await trial.site.member(data, trial.scale));
    const [usage, output] = await run(["get", "--prefix", datasets[data].prefix, ...flags]);
    const records = sortedRecordsOf(data, datasets[data].count * trial.scale);
    const [start, end] = [records[0], records.at(-1)].map((record) => output.indexOf(firstKey((record as Pod).key)));
    assert.ok(
      start !== undefined && end !== undefined && start >= 0 && end > start,
      "the first or last key is missing",
    );
    const printed = output.subarray(start);
    const hash = createHash("sha256").update(
      flags.join().includes("fields") ? withoutUnicodeEscapes(printed) : printed,
    );
    return { ...usage, result: hash.digest("hex") };
  };
}

/** Go and Node know different versions of Unicode, so one may escape a character that the other prints. */
function withoutUnicodeEscapes(output: Buffer): string {
  return output
    .toString()
    .replace(/\\u[\da-f]{4}|\\U000[\da-f]{5}/g, (written) =>
      String.fromCodePoint(Number.parseInt(written.slice(2), 16)),
    );
}

const getOne: Measure = async (trial) => {
  const [{ key, value }] = recordsOf("values", 1) as [Pod];
  const run = etcdctl(trial, await trial.site.member("values", trial.scale));
  return checked(await run(["get", key.toString()]), linesOf([key, value]));
};

const putOne: Measure = async (trial) => {
  const run = etcdctl(trial, await trial.site.member("scratch", trial.scale));
  return checked(await run(["put", trial.prefix, "value"]), "OK\n");
};

function printsEndpoint(words: readonly string[]): Measure {
  return async (trial) => {
    const member = await trial.site.member("values", trial.scale);
    const [usage, output] = await etcdctl(trial, member)(words);
    assert.ok(output.includes(member.endpoint));
    return usage;
  };
}

function watch(data: DataName): Measure {
  return async (trial) => {
    const run = etcdctl(trial, await trial.site.member(data, trial.scale));
    const records = recordsOf(data, datasets[data].count * trial.scale);
    const expected = linesOf(records.flatMap(({ key, value }) => [Buffer.from("PUT"), key, value]));
    const isDone = (file: string): boolean => statSync(file).size >= expected.length;
    return checked(await run(["watch", "--prefix", datasets[data].prefix, "--rev=1"], { isDone }), expected);
  };
}

const deletePrefix: Measure = (trial) =>
  perform(trial, changing("values", "", 2000), async (member, { call: { count = 0 } }) => {
    const pairs = sortedRecordsOf("values", count).map(({ key, value }) => `${trial.prefix}${key}\n${value}\n`);
    const printed = await etcdctl(trial, member)(["del", "--prefix", "--prev-kv", trial.prefix]);
    return checked(printed, `${count}\n${pairs.join("")}`);
  });

const txn: Measure = (trial) =>
  perform(trial, writing("values", "", 12), async (member, { call: { count = 0 } }) => {
    const put = ({ key, value }: Pod): string => `put ${trial.prefix}${key} ${JSON.stringify(value.toString())}\n`;
    const input = `\n${recordsOf("values", count).map(put).join("")}\n\n`;
    return checked(await etcdctl(trial, member)(["txn"], { input }), `SUCCESS\n${"\nOK\n".repeat(count)}`);
  });

const listLeases: Measure = (trial) =>
  perform(trial, onLeases("", 30, 1), async (member, { call: { count = 0 } }) => {
    const [usage, output] = await etcdctl(trial, member)(["lease", "list"]);
    assert.equal(output.toString().match(/^[0-9a-f]{16}$/gm)?.length, count);
    return usage;
  });

const timeToLive: Measure = (trial) =>
  perform(trial, onLeasedKeys("", 2000), async (member, { call: { count = 0 } }) => {
    const [usage, output] = await etcdctl(trial, member)(["lease", "timetolive", "--keys", trial.lease.toString(16)]);
    assert.equal(output.toString().split(trial.prefix).length - 1, count);
    return usage;
  });

const saveSnapshot: Measure = async (trial) => {
  const path = join(trial.site.directory, "saved.db");
  const [usage] = await etcdctl(trial, await trial.site.member("pods", trial.scale))(["snapshot", "save", path]);
  const file = readFileSync(path);
  assert.deepEqual(createHash("sha256").update(file.subarray(0, -32)).digest(), file.subarray(-32));
  return usage;
};

/** Copies keys to another prefix of the same member. */
const mirror: Measure = (trial) =>
  perform(trial, changing("values", "", 100), async (member, { call }) => {
    const prefix = `/mirror${trial.prefix}`;
    const last = sortedRecordsOf("values", call.count ?? 0).at(-1) as Pod;
    const lastKey = JSON.stringify({ key: btoa(`${prefix}${last.key}`) });
    const isDone = async (): Promise<boolean> => /"kvs"/.test((await member.post("/v3/kv/range", lastKey))?.body ?? "");
    const words = ["make-mirror", `--prefix=${trial.prefix}`, `--dest-prefix=${prefix}`, member.endpoint];
    const [usage] = await etcdctl(trial, member)(words, { isDone });
    await trial.site.call(member, { ...call, op: "range", prefix });
    return usage;
  });

const inBase64 = (key: Buffer): string => key.toString("base64");
const inHex = (key: Buffer): string => key.toString("hex").replace(/../g, "\\x$&");

const entries: readonly (readonly [name: string, measure: Measure, targets?: Targets])[] = [
  ["get of one key", getOne, { isStart: true }],
  ["put of one key", putOne, { isStart: true }],
  ["endpoint status", printsEndpoint(["endpoint", "status", "-w", "table"]), { isStart: true }],
  ["member list", printsEndpoint(["member", "list"]), { isStart: true }],
  ["txn of 120 puts", txn, { isStart: true }],
  ...forBoth((data, name) => [`get, ${name}`, getAll(data, [], String)] as const),
  ...forBoth((data, name) => [`get -w json, ${name}`, getAll(data, ["-w", "json"], inBase64)] as const),
  ...forBoth((data, name) => [`get -w fields, ${name}`, getAll(data, ["-w", "fields"], String), printing] as const),
  ["get --hex, Pods", getAll("pods", ["--hex"], inHex), printing],
  ["get -w protobuf, JSON values", getAll("values", ["-w", "protobuf"], String)],
  ["get --keys-only", getAll("values", ["--keys-only"], String)],
  ...forBoth((data, name) => [`watch --rev, ${name}`, watch(data)] as const),
  ["del --prefix --prev-kv", deletePrefix],
  ["lease list", listLeases, { isStart: true }],
  ["lease timetolive --keys", timeToLive, { isStart: true }],
  ["snapshot save", saveSnapshot],
  ["make-mirror", mirror],
];

export const etcdctlRows: readonly Row[] = entries.map(([name, measure, targets]) => ({
  group: "etcdctl",
  name,
  targets,
  measure,
}));
