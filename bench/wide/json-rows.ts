/** Calls of the JSON gateway, and the member's other HTTP routes. What is measured is the member. */

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { Agent, type IncomingMessage, request } from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import type { Member } from "../../harness/member.js";
import type { Pod } from "../large/pods.js";
import { datasets, recordsOf, sortedRecordsOf } from "./data.js";
import {
  calling,
  changing,
  counting,
  forBoth,
  onLeasedKeys,
  onLeases,
  type Plan,
  perform,
  reading,
  writes,
  writing,
} from "./plans.js";
import { callers, each, type Row, scattered } from "./row.js";
import type { Call } from "./site.js";

interface KeyValue {
  readonly key: string;
  readonly value?: string;
}

/** The fields of all responses that are checked. */
interface Response {
  readonly header: { readonly revision: string };
  readonly kvs: readonly KeyValue[];
  readonly responses: readonly unknown[];
  readonly deleted: string;
  readonly keys: readonly string[];
  readonly ID: string;
  readonly TTL: string;
  readonly result: Response;
  readonly events?: readonly { readonly kv: KeyValue }[];
  readonly blob?: string;
}

const agent = new Agent({ keepAlive: true });
const digestBytes = 32;

/** The calls of one row. A method's name is the `op` of the call that it makes. */
class JsonCalls {
  readonly #member: Member;
  readonly #call: Required<Pick<Call, "data" | "prefix" | "count" | "calls" | "callers" | "batch" | "lease">>;
  readonly #records: readonly Pod[];

  constructor(member: Member, call: Call) {
    this.#member = member;
    this.#call = { data: "values", prefix: "", count: 0, calls: 1, callers: 1, batch: 1, lease: 0, ...call };
    this.#records = recordsOf(this.#call.data, this.#call.count);
  }

  get(): Promise<void> {
    return this.#each(this.#call.calls, async (i) => {
      const record = this.#pair(scattered(i, this.#call.count));
      assert.equal((await this.#post("kv/range", { key: record.key })).kvs[0]?.value, record.value);
    });
  }

  async range(): Promise<void> {
    const { kvs } = await this.#post("kv/range", this.#all());
    checkPairs(kvs, sortedRecordsOf(this.#call.data, this.#call.count));
  }

  async keys(): Promise<void> {
    const { kvs } = await this.#post("kv/range", { ...this.#all(), keys_only: true });
    const keys = sortedRecordsOf(this.#call.data, this.#call.count).map(({ key }) => ({ key, value: Buffer.of() }));
    checkPairs(kvs, keys);
  }

  put(): Promise<void> {
    return this.#each(this.#call.count, (i) => this.#post("kv/put", this.#pair(i)));
  }

  fill(): Promise<void> {
    const { count, batch } = this.#call;
    return this.#each(count / batch, async (call) => {
      const success = Array.from({ length: batch }, (_, i) => ({ request_put: this.#pair(call * batch + i) }));
      assert.equal((await this.#post("kv/txn", { success })).responses.length, batch);
    });
  }

  delete(): Promise<void> {
    return this.#each(this.#call.count, async (i) => {
      assert.equal((await this.#post("kv/deleterange", { key: this.#pair(i).key })).deleted, "1");
    });
  }

  async catchUp(): Promise<void> {
    const kvs: KeyValue[] = [];
    for await (const { events = [] } of this.#stream("watch", {
      create_request: { ...this.#all(), start_revision: 1 },
    })) {
      for (const { kv } of events) kvs.push(kv);
      if (kvs.length >= this.#call.count) break;
    }
    checkPairs(kvs, this.#records);
  }

  grant(): Promise<void> {
    return this.#each(this.#call.count, async (i) => {
      const ID = String(this.#call.lease + i);
      assert.equal((await this.#post("lease/grant", { ID, TTL: 3600 })).ID, ID);
    });
  }

  keepAlive(): Promise<void> {
    return this.#each(this.#call.calls, async (i) => {
      const ID = String(this.#call.lease + (i % this.#call.count));
      assert.equal((await this.#post("lease/keepalive", { ID })).result.TTL, "3600");
    });
  }

  timeToLive(): Promise<void> {
    return this.#each(this.#call.calls, async () => {
      const { keys } = await this.#post("lease/timetolive", { ID: String(this.#call.lease), keys: true });
      assert.equal(keys.length, this.#call.count);
    });
  }

  async snapshot(): Promise<void> {
    const blobs: Buffer[] = [];
    for await (const { blob = "" } of this.#stream("maintenance/snapshot", {})) blobs.push(Buffer.from(blob, "base64"));
    const file = Buffer.concat(blobs);
    assert.deepEqual(createHash("sha256").update(file.subarray(0, -digestBytes)).digest(), file.subarray(-digestBytes));
  }

  health(): Promise<void> {
    return this.#each(this.#call.calls, async () => {
      assert.equal(JSON.parse(await text(await this.#send("/health"))).health, "true");
    });
  }

  metrics(): Promise<void> {
    return this.#each(this.#call.calls, async () => {
      assert.match(await text(await this.#send("/metrics")), /^etcd_server_has_leader 1$/m);
    });
  }

  #each(count: number, call: (i: number) => Promise<unknown>): Promise<void> {
    return each(count, this.#call.callers, call);
  }

  #pair(number: number): KeyValue {
    const { key, value } = this.#records[number] as Pod;
    return { key: btoa(`${this.#call.prefix}${key}`), value: value.toString("base64") };
  }

  #all(): object {
    const { prefix } = datasets[this.#call.data];
    return { key: btoa(prefix), range_end: btoa(prefix.replace(/\/$/, "0")) };
  }

  async #post(path: string, body: object): Promise<Response> {
    return JSON.parse(await text(await this.#send(`/v3/${path}`, body)));
  }

  async *#stream(path: string, body: object): AsyncGenerator<Response> {
    const input = await this.#send(`/v3/${path}`, body);
    try {
      for await (const line of createInterface({ input })) yield (JSON.parse(line) as Response).result;
    } finally {
      input.destroy();
    }
  }

  async #send(path: string, body?: object): Promise<IncomingMessage> {
    const { host, port } = this.#member;
    const call = request({ host, port, path, agent, method: body === undefined ? "GET" : "POST" });
    const [response] = (await once(call.end(JSON.stringify(body)), "response")) as [IncomingMessage];
    if (response.statusCode !== 200) throw new Error(`${path}: ${response.statusCode} ${await text(response)}`);
    return response;
  }
}

function checkPairs(kvs: readonly KeyValue[], records: readonly Pod[]): void {
  assert.equal(kvs.length, records.length);
  for (const [i, { key, value }] of records.entries()) {
    assert.ok(kvs[i]?.key === key.toString("base64") && (kvs[i].value ?? "") === value.toString("base64"));
  }
}

const entries: readonly (readonly [name: string, plan: Plan])[] = [
  ["get, Pods", calling("pods", "get", 100)],
  ["get, JSON values", calling("values", "get", 200)],
  ...forBoth((data, name) => [`range, ${name}`, reading(data, "range")] as const),
  ["keys only", reading("values", "keys")],
  ...forBoth((data, name) => [`watch that catches up, ${name}`, reading(data, "catchUp")] as const),
  ["snapshot", reading("pods", "snapshot")],
  ["/health", calling("values", "health", 100, { callers: 1 })],
  ["/metrics", calling("values", "metrics", 5, { callers: 1 })],
  ["put, Pods", writing("pods", "put", 50)],
  ["put, JSON values", writing("values", "put", 150)],
  ["transactions of 100 puts", writing("values", "fill", 1000, { batch: 100 })],
  ["delete", changing("values", "delete", 150)],
  ["lease grant", (trial) => counting("grant", 100, { lease: trial.lease, callers })(trial)],
  ["lease keep-alive", onLeases("keepAlive", 15, 10)],
  ["TimeToLive with keys", onLeasedKeys("timeToLive", 2000, { calls: 5 })],
];

export const jsonRows: readonly Row[] = entries.map(([name, plan]) => ({
  group: "json",
  name,
  measure: (trial) =>
    perform(trial, plan, (member, work) => {
      const calls = new JsonCalls(member, work.call);
      return trial.during(member.pid, () => calls[work.call.op as keyof JsonCalls](), { writes: writes(work) });
    }),
}));
