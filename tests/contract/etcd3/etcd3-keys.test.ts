/**
 * Keys, transactions and software transactions as users of the npm package `etcd3` know them. The import is that of
 * the package; vitest runs the file a second time with `@etcd-ts/client/compat/etcd3` in its place.
 */

import * as etcd3 from "etcd3";
import { type Etcd3, Range, type SoftwareTransaction, STMConflictError } from "etcd3";
import { beforeEach, describe, expect, it } from "vitest";
import { client, header, testEveryMethodOf } from "./etcd3-client.js";

testEveryMethodOf([
  "RangeBuilder",
  "SingleRangeBuilder",
  "MultiRangeBuilder",
  "DeleteBuilder",
  "PutBuilder",
  "ComparatorBuilder",
  "Range",
  "SoftwareTransaction",
  "KVClient",
]);

const later = { deadline: Date.now() + 600_000 };

beforeEach(async () => {
  await client.delete().all();
});

function put(pairs: Readonly<Record<string, string>>): Promise<unknown> {
  return Promise.all(Object.entries(pairs).map(([key, value]) => client.put(key).value(value)));
}

describe("get", () => {
  it("reads a value in each form, and null where there is none", async () => {
    await put({ number: "12", json: '{"a":[1]}', text: "é" });
    expect(await client.get("number")).toBe("12");
    expect(await client.get("number").number()).toBe(12);
    expect(await client.get("text").number()).toBeNaN();
    expect(await client.get("json").json()).toEqual({ a: [1] });
    expect(await client.get(Buffer.from("text")).string()).toBe("é");
    expect(await client.get("text").string("hex")).toBe("c3a9");
    expect(await client.get("text").buffer()).toEqual(Buffer.from("é"));
    expect([await client.get("text").exists(), await client.get("none").exists()]).toEqual([true, false]);
    const none = client.get("none");
    expect([await none, await none.string(), await none.number(), await none.json(), await none.buffer()]).toEqual(
      Array.from({ length: 5 }, () => null),
    );
    await expect(client.get("text").json()).rejects.toThrow(SyntaxError);
  });

  it("answers with etcd's whole answer", async () => {
    const written = await client.put("k").value("v");
    expect(written).toEqual({ header, prev_kv: null });
    const { revision } = written.header;
    const pair = { version: "1", lease: "0", create_revision: revision, mod_revision: revision };
    const kvs = [{ key: Buffer.from("k"), value: Buffer.from("v"), ...pair }];
    expect(await client.get("k").options(later).exec()).toEqual({ header, kvs, more: false, count: "1" });
  });

  it("reads old revisions, and only pairs of some revisions", async () => {
    const [first, second] = [await client.put("k").value("1"), await client.put("k").value("2")];
    const [created, modified] = [first.header.revision, second.header.revision];
    expect(await client.get("k").revision(created)).toBe("1");
    expect(await client.get("k").serializable(true)).toBe("2");
    expect(await client.get("k").minModRevision(modified)).toBe("2");
    expect(await client.get("k").maxModRevision(created)).toBeNull();
    expect(await client.get("k").minCreateRevision(modified)).toBeNull();
    expect(await client.get("k").maxCreateRevision(Number(created))).toBe("2");
    await expect(client.get("k").revision(Number(modified) + 1000)).rejects.toThrow(
      "11 OUT_OF_RANGE: etcdserver: mvcc: required revision is a future revision",
    );
    expect(
      await client
        .get("k")
        .revision(Number(modified) + 1000)
        .catch((error: Error) => error),
    ).toBeInstanceOf(etcd3.GRPCOutOfRangeError);
  });

  it("is a promise that asks again each time", async () => {
    const read = client.get("k");
    expect(await read).toBeNull();
    await put({ k: "1" });
    expect(await read).toBe("1");
    expect(await read.then((value) => `${value}!`)).toBe("1!");
  });
});

describe("getAll", () => {
  beforeEach(() => put({ a: "3", "b/1": "1", "b/2": "2", c: "0" }));

  it("reads the values of a range in each form", async () => {
    const below = () => client.getAll().prefix("b/");
    expect(await below()).toEqual({ "b/1": "1", "b/2": "2" });
    expect(await below().strings("base64")).toEqual({ "b/1": "MQ==", "b/2": "Mg==" });
    expect(await below().numbers()).toEqual({ "b/1": 1, "b/2": 2 });
    expect(await below().json()).toEqual({ "b/1": 1, "b/2": 2 });
    expect(await below().buffers()).toEqual({ "b/1": Buffer.from("1"), "b/2": Buffer.from("2") });
    expect(await below().keys()).toEqual(["b/1", "b/2"]);
    expect(await below().keys("hex")).toEqual(["622f31", "622f32"]);
    expect(await below().keyBuffers()).toEqual([Buffer.from("b/1"), Buffer.from("b/2")]);
    expect(await below().count()).toBe(2);
    expect((await below().exec()).kvs.map(({ key }) => key.toString())).toEqual(["b/1", "b/2"]);
  });

  it("reads all keys, or the first by an order", async () => {
    expect(await client.getAll().keys()).toEqual(["a", "b/1", "b/2", "c"]);
    expect(await client.getAll().prefix("b/").all().keys()).toEqual(["a", "b/1", "b/2", "c"]);
    expect(await client.getAll().inRange({ start: "b/2", end: "d" }).keys()).toEqual(["b/2", "c"]);
    expect(await client.getAll().sort("Value", "Descend").limit(2).keys()).toEqual(["a", "b/2"]);
    expect(await client.getAll().limit(Number.POSITIVE_INFINITY).count()).toBe(4);
    expect(() => client.getAll().sort("Size" as "Key", "Ascend")).toThrow('Unexpected "Size" in sort order');
    expect(() => client.getAll().sort("Key", "Up" as "Ascend")).toThrow('Unexpected "Up" in sort order');
  });
});

describe("put", () => {
  it("writes text, bytes and numbers", async () => {
    await client.put("n").value(1.5);
    await client.put(Buffer.from("b")).value(Buffer.from([0, 255]));
    expect([await client.get("n"), await client.get("b").buffer()]).toEqual(["1.5", Buffer.from([0, 255])]);
    expect(await client.put("n").value("2").options(later).getPrevious()).toMatchObject({
      header,
      key: Buffer.from("n"),
      value: Buffer.from("1.5"),
    });
  });

  it("touches a key, and keeps its lease or gives it one", async () => {
    const { ID: id } = await client.leaseClient.leaseGrant({ TTL: 600 });
    await client.put("k").value("1").lease(Promise.resolve(id));
    await client.put("k").value("2").ignoreLease();
    await client.put("k").ignoreLease().touch();
    const { kvs } = await client.get("k").exec();
    expect(kvs).toMatchObject([{ version: "3", lease: id, value: Buffer.from("2") }]);
    await client.put("k").value("3");
    expect((await client.get("k").exec()).kvs[0]?.lease).toBe("0");
    await expect(client.put("none").touch()).rejects.toThrow("3 INVALID_ARGUMENT: etcdserver: key not found");
    const refused = await client
      .put("k")
      .value("")
      .lease(12345)
      .catch((error: Error) => error);
    expect(refused).toBeInstanceOf(etcd3.EtcdLeaseInvalidError);
  });
});

it("delete: one key, a prefix, a range, all", async () => {
  await put({ a: "1", b: "2", "c/1": "3", "c/2": "4", d: "5", e: "6" });
  expect(await client.delete().key("a")).toEqual({ header, deleted: "1", prev_kvs: [] });
  expect((await client.delete().key("b").getPrevious()).map(({ value }) => value.toString())).toEqual(["2"]);
  expect((await client.delete().prefix("c/").exec()).deleted).toBe("2");
  expect((await client.delete().range(new Range("d", "e"))).deleted).toBe("1");
  expect((await client.delete().inRange({ prefix: "x" }).options(later)).deleted).toBe("0");
  expect((await client.delete().all()).deleted).toBe("1");
});

describe("if", () => {
  it("compares by each column and operator", async () => {
    const { revision } = (await client.put("k").value("5")).header;
    const holds = async (...condition: Parameters<Etcd3["if"]>) => (await client.if(...condition).commit()).succeeded;
    expect(await holds("k", "Value", "==", "5")).toBe(true);
    expect(await holds("k", "Value", "===", Buffer.from("5"))).toBe(true);
    expect(await holds("k", "Value", "<", 6)).toBe(true);
    expect(await holds("k", "Version", ">", 1)).toBe(false);
    expect(await holds("k", "Create", "!=", 0)).toBe(true);
    expect(await holds("k", "Mod", "!==", revision)).toBe(false);
    expect(await holds("k", "Lease", "==", 0)).toBe(true);
    expect(() => client.if("k", "Size" as "Value", "==", 1)).toThrow('Unexpected "Size" in comparison target');
    expect(() => client.if("k", "Value", "=" as "==", 1)).toThrow('Unexpected "=" in comparator');
  });

  it("does one of two lists of operations, at once", async () => {
    const commit = () =>
      client
        .if("k", "Create", "==", 0)
        .and("l", "Create", "==", 0)
        .then(client.put("k").value("1"), { request_put: { key: Buffer.from("l"), value: Buffer.from("2") } })
        .else(client.get("k"), client.delete().prefix(""), client.getAll())
        .options(later)
        .commit();
    const put = { response: "response_put", response_put: { header, prev_kv: null } };
    expect(await commit()).toEqual({ header, succeeded: true, responses: [put, put] });
    const { succeeded, responses } = await commit();
    expect(succeeded).toBe(false);
    expect(responses).toMatchObject([
      { response: "response_range", response_range: { kvs: [{ value: Buffer.from("1") }] } },
      { response: "response_delete_range", response_delete_range: { deleted: "2" } },
      { response: "response_range", response_range: { kvs: [], count: "0" } },
    ]);
  });

  it("makes requests of operations", async () => {
    const compare = client.if("k", "Value", "==", "");
    const ops = [client.put("k").value("v"), client.get("k"), client.delete().key("k"), { request_put: {} }];
    const key = Buffer.from("k");
    expect(await Promise.all(compare.mapOperations(ops))).toMatchObject([
      { request_put: { key, value: Buffer.from("v") } },
      { request_range: { key } },
      { request_delete_range: { key } },
      { request_put: {} },
    ]);
  });
});

it("kv: the service itself", async () => {
  const [key, value, end] = [Buffer.from("k"), Buffer.from("v"), Buffer.from("l")];
  const { revision } = (await client.kv.put({ key, value })).header;
  expect((await client.kv.range({ key, range_end: end, sort_order: "Descend", limit: 1 })).count).toBe("1");
  const compare = [{ key, target: "Value", result: "Equal", value }] as const;
  const deletion = { request_delete_range: { key } };
  const { responses } = await client.kv.txn({ compare: [...compare], success: [deletion], failure: [] }, later);
  expect(responses[0]?.response_delete_range.deleted).toBe("1");
  expect((await client.kv.deleteRange({ key })).deleted).toBe("0");
  expect(await client.kv.compact({ revision, physical: true })).toEqual({ header });
  const compacted = await client
    .get("k")
    .revision(Number(revision) - 1)
    .catch((error: Error) => error);
  expect(compacted).toBeInstanceOf(etcd3.GRPCOutOfRangeError);
  await expect(client.kv.put({ key: Buffer.alloc(0), value })).rejects.toThrow(
    "3 INVALID_ARGUMENT: etcdserver: key is not provided",
  );
});

it("ranges", () => {
  const all = Buffer.alloc(1);
  const bytes = (...items: string[]) => items.map((item) => Buffer.from(item));
  const ends = ({ start, end }: Range) => [start, end];
  expect(ends(Range.prefix("ab"))).toEqual(bytes("ab", "ac"));
  expect(ends(Range.prefix(Buffer.from([1, 255])))).toEqual([Buffer.from([1, 255]), Buffer.from([2])]);
  expect(ends(Range.prefix(""))).toEqual([all, all]);
  expect(ends(Range.from("a"))).toEqual(bytes("a", ""));
  expect(ends(Range.from({ prefix: "a" }))).toEqual(bytes("a", "b"));
  expect(ends(client.range({ start: "a", end: "c" }))).toEqual(bytes("a", "c"));
  const range = new Range("b", "d");
  expect(Range.from(range)).toBe(range);
  expect(["a", "b", "c", "d"].map((key) => range.includes(key))).toEqual([false, true, true, false]);
  const others = [new Range("a", "b"), new Range("c", "e"), new Range("d", "e"), new Range("a"), new Range("c")];
  expect(others.map((other) => range.compare(other))).toEqual([1, 0, -1, 0, 0]);
});

describe("stm", () => {
  it("commits reads and writes together, and sees its own writes", async () => {
    await put({ a: "1", b: "2", "old/1": "", "old/2": "" });
    const result = await client.stm({ isolation: 1, prefetch: ["a"] }).transact(async (tx) => {
      const sum = Number(await tx.get("a")) + Number(await tx.get("b"));
      await tx.put("a").value(sum);
      await tx.delete().key("b");
      await tx.delete().prefix("old/");
      return [await tx.get("a").number(), await tx.get("b"), await tx.get("old/1").exists()];
    });
    expect(result).toEqual([3, null, false]);
    expect(await client.getAll()).toEqual({ a: "3" });
  });

  it("runs again after a conflict, and gives up after so many", async () => {
    await put({ k: "0" });
    const increment = async (conflicts: number, retries: number): Promise<number> => {
      let runs = 0;
      await client.stm({ retries }).transact(async (tx) => {
        const value = Number(await tx.get("k"));
        if (runs++ < conflicts) await put({ k: String(value + 10) });
        await tx.put("k").value(value + 1);
      });
      return runs;
    };
    expect(await increment(2, 2)).toBe(3);
    expect(await client.get("k")).toBe("21");
    await expect(increment(2, 1)).rejects.toThrow(STMConflictError);
    expect(await client.get("k")).toBe("41");
  });

  it("checks as much as the isolation asks for", async () => {
    const conflicts = async (isolation: 0 | 1 | 2 | 3): Promise<boolean[]> => {
      const meets = async (touched: string): Promise<boolean> => {
        await put({ read: "", written: "" });
        const transaction = client.stm({ isolation, retries: 0 }).transact(async (tx) => {
          await tx.get("read");
          await put({ [touched]: "other" });
          await tx.put("written").value("mine");
        });
        return transaction.then(
          () => false,
          (error) => error instanceof STMConflictError,
        );
      };
      return [await meets("read"), await meets("written")];
    };
    expect(await conflicts(0)).toEqual([true, true]);
    expect(await conflicts(1)).toEqual([true, false]);
    expect(await conflicts(2)).toEqual([true, false]);
    expect(await conflicts(3)).toEqual([false, false]);
  });

  it("refuses what it cannot check", async () => {
    await put({ k: "" });
    const refusal = (fn: (tx: SoftwareTransaction) => PromiseLike<unknown>) =>
      client.stm().transact(async (tx) => fn(tx));
    await expect(refusal((tx) => tx.get("k").revision(1).string())).rejects.toThrow(
      '"revision" is not supported in read requests within STM transactions',
    );
    await expect(refusal((tx) => tx.put("k").value("").lease(1).exec())).rejects.toThrow(
      '"lease" is not supported in put',
    );
    await expect(refusal((tx) => tx.delete().key("k").getPrevious())).rejects.toThrow(
      '"prev_kv" is not supported in delete',
    );
    const deletion = client.stm().transact(async (tx) => {
      await tx.get("k");
      await tx.delete().prefix("k");
    });
    await expect(deletion).rejects.toThrow("You cannot delete ranges in the SerializableSnapshot isolation level");
  });
});
