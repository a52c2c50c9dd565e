/**
 * The process in which a build's SDK makes the calls of sdk-rows.ts. Its arguments are the path of that SDK's module, and those of `wideload`.
 * tests/interop/go/wideload has an operation of the same name for each.
 */

import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";
import type * as Sdk from "@etcd-ts/client";
import { z } from "zod";
import type { Pod } from "../large/pods.js";
import { type DataName, datasets, readDataset, type User, user } from "./data.js";
import { each, scattered } from "./row.js";
import type { Call } from "./site.js";

interface Document {
  version: number;
  readonly items: { readonly id: number; readonly name: string; logins: number }[];
}

type Request = Required<Pick<Call, "data" | "prefix" | "count" | "calls" | "callers" | "batch">>;
type Value = User | Uint8Array;

const { connect, json, bytes }: typeof Sdk = await import(pathToFileURL(process.argv[2] ?? "").href);

const documentSchema = z.object({
  version: z.number(),
  items: z.array(z.object({ id: z.number(), name: z.string(), logins: z.number() })),
});

function keysOf(data: DataName, records: readonly Pod[]): string[] {
  return records.map(({ key }) => key.toString("utf8", datasets[data].prefix.length));
}

const pods = readDataset(process.argv, "pods");
const keys = { pods: keysOf("pods", pods), values: keysOf("values", readDataset(process.argv, "values")) };
const values = { pods: pods.map(({ value }) => value), values: keys.values.map((_, number) => user(number)) };
const podsByKey = new Map(keys.pods.map((key, i) => [key, values.pods[i] as Buffer]));

/** The calls of one row. A method's name is the `op` of the call that it makes. */
class SdkCalls {
  readonly #etcd: Sdk.Etcd;
  readonly #call: Request;
  readonly #records: Sdk.Keyspace<Value>;
  readonly #documents: Sdk.Keyspace<Document>;

  constructor(etcd: Sdk.Etcd, call: Call) {
    this.#etcd = etcd;
    this.#call = { data: "values", prefix: "", count: 0, calls: 1, callers: 1, batch: 1, ...call };
    const { data, prefix } = this.#call;
    const codec = (data === "pods" ? bytes : json<User>()) as Sdk.Codec<Value>;
    this.#records = etcd.keyspace(prefix + datasets[data].prefix, codec);
    this.#documents = etcd.keyspace("", call.hasSchema ? json(documentSchema) : json<Document>());
  }

  get(): Promise<void> {
    return this.#each(this.#call.calls, async (i) => check(await this.#records.get(this.#scatteredKey(i))));
  }

  getMany(): Promise<void> {
    const { calls, batch } = this.#call;
    return this.#each(calls, async (call) => {
      const wanted = Array.from({ length: batch }, (_, i) => this.#scatteredKey(call * batch + i));
      for (const entry of await this.#records.getMany(wanted)) check(entry);
    });
  }

  async pages(): Promise<void> {
    let seen = 0;
    for await (const entry of this.#records.list()) {
      check(entry);
      seen++;
    }
    assert.equal(seen, this.#call.count);
  }

  async view(): Promise<void> {
    const view = await this.#records.view();
    assert.equal(view.size, this.#call.count);
    view.close();
  }

  async catchUp(): Promise<void> {
    let seen = 0;
    for await (const change of this.#records.watch({ fromRevision: 1 })) {
      check(change.type === "put" ? change.entry : undefined);
      if (++seen === this.#call.count) break;
    }
  }

  put(): Promise<void> {
    return this.#each(this.#call.count, (i) => this.#records.put(this.#key(i), this.#value(i)));
  }

  fill(): Promise<void> {
    const { count, batch } = this.#call;
    const put = (i: number): Sdk.Op => this.#records.op.put(this.#key(i), this.#value(i));
    return this.#each(count / batch, async (call) => {
      assert.ok(await this.#etcd.commit({ then: Array.from({ length: batch }, (_, i) => put(call * batch + i)) }));
    });
  }

  updateValue(): Promise<void> {
    return this.#each(this.#call.count, async (i) => {
      const change = (old: Value | undefined): User => ({ ...(old as User), logins: (old as User).logins + 1 });
      const { value } = await this.#records.update(this.#key(i), change);
      assert.equal((value as User).logins, (this.#value(i) as User).logins + 1);
    });
  }

  putDocument(): Promise<void> {
    const items = values.values.slice(0, this.#call.count).map(({ id, name, logins }) => ({ id, name, logins }));
    return this.#each(this.#call.calls, () => this.#documents.put(this.#call.prefix, { version: 0, items }));
  }

  getDocument(): Promise<void> {
    return this.#each(this.#call.calls, async () => {
      assert.equal((await this.#documents.get(this.#call.prefix))?.value.items.length, this.#call.count);
    });
  }

  editDocument(): Promise<void> {
    return this.#updateDocument((document, call) => {
      document.version++;
      (document.items[scattered(call, this.#call.count)] as Document["items"][number]).logins++;
      return document;
    });
  }

  rebuildDocument(): Promise<void> {
    return this.#updateDocument(({ version, items }, call) => ({
      version: version + 1,
      items: [
        ...items.slice(1).map((item) => ({ ...item, logins: item.logins + 1 })),
        { id: this.#call.count + call, name: "new", logins: 0 },
      ],
    }));
  }

  increment(): Promise<void> {
    const counter = this.#etcd.counter(this.#call.prefix);
    return this.#each(this.#call.calls, async (i) => assert.equal(await counter.increment(), i + 1));
  }

  lock(): Promise<void> {
    return this.#each(this.#call.calls, async () => (await this.#etcd.lock(this.#call.prefix)).release());
  }

  holdLease(): Promise<void> {
    return this.#each(this.#call.calls, async () => (await this.#etcd.lease()).release());
  }

  #updateDocument(change: (document: Document, call: number) => Document): Promise<void> {
    return this.#each(this.#call.calls, async (call) => {
      const { value } = await this.#documents.update(this.#call.prefix, (old) => change(old as Document, call));
      assert.equal(value.version, call + 1);
    });
  }

  #each(count: number, call: (i: number) => Promise<unknown>): Promise<void> {
    return each(count, this.#call.callers, call);
  }

  #key(number: number): string {
    return keys[this.#call.data][number] as string;
  }

  #scatteredKey(call: number): string {
    return this.#key(scattered(call, this.#call.count));
  }

  #value(number: number): Value {
    return values[this.#call.data][number] as Value;
  }
}

function check(entry: Sdk.Entry<Value> | undefined): void {
  assert.ok(entry !== undefined);
  const { key, value } = entry;
  assert.ok(value instanceof Uint8Array ? podsByKey.get(key)?.equals(value) : keys.values[value.id] === key);
}

const clients = new Map<string, Sdk.Etcd>();

// A call that fails ends the process, and thereby the benchmark.
process.on("message", async (call: Call & { readonly endpoint: string }) => {
  const etcd = clients.get(call.endpoint) ?? connect(call.endpoint, { timeoutMs: 0 });
  clients.set(call.endpoint, etcd);
  // Release 1.5 has no counter.
  const isMissing = call.op === "increment" && etcd.counter === undefined;
  if (!isMissing) await new SdkCalls(etcd, call)[call.op as keyof SdkCalls]();
  process.send?.(isMissing ? "missing" : null);
});
