/** Keyspaces with Standard Schemas, against our member and Go etcd. tests/e2e/sdk-page.test.ts checks the types. */

import { connect, InvalidValueError, json, op } from "@etcd-ts/client";
import * as v from "valibot";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import * as yup from "yup";
import { z } from "zod";
import * as mini from "zod/mini";
import { z as z3 } from "zod/v3";
import { subject } from "../../harness/contract/client-servers.js";

describe(`schemas with ${subject.name}`, () => {
  let server;
  let etcd;

  beforeAll(async () => {
    server = await subject.start();
    etcd = connect(server.endpoint, { timeoutMs: 0 });
  });
  afterAll(async () => {
    etcd?.close();
    await server?.close();
  });

  const zod = z.object({ port: z.string().transform(Number) });
  it.each([
    ["zod", zod],
    ["Valibot", v.object({ port: v.pipe(v.string(), v.transform(Number)) })],
    ["a function", Object.assign(() => "not called", { "~standard": zod["~standard"] })],
  ])("%s: stores the input, and gives the output", async (name, schema) => {
    const [keys, raw] = [etcd.keyspace(name, json(schema)), etcd.keyspace(name)];
    expect((await keys.put("a", { port: "80" })).value).toEqual({ port: 80 });
    expect((await keys.update("a", ({ port }) => ({ port: String(port + 1) }))).value).toEqual({ port: 81 });
    await expect(keys.put("a", { port: 1 })).rejects.toThrow(/cannot be encoded: port: Invalid/);
    expect([(await raw.get("a")).value, (await keys.get("a")).value]).toEqual(['{"port":"81"}', { port: 81 }]);
    await raw.put("a", "{}");
    const error = await keys.get("a").catch((thrown) => thrown);
    expect([error instanceof InvalidValueError, error.cause.issues.length]).toEqual([true, 1]);
  });

  it("a read gives what the schema's synchronous parser gives", async () => {
    const upper = mini.pipe(
      mini.string(),
      mini.transform((text) => text.toUpperCase()),
    );
    await etcd.keyspace("first/").put("a", '{"a":"x","b":"y"}');
    const read = async (schema) => (await etcd.keyspace("first/", json(schema)).get("a")).value;
    expect(await read(mini.record(upper, mini.string()))).toEqual({ A: "x", B: "y" });
    expect(await read(mini.object({ a: upper, b: mini.string() }))).toEqual({ a: "X", b: "y" });
  });

  const isHttps = (url) => new URL(url).protocol === "https:";
  it.each([
    ["zod", z.string().refine(isHttps)],
    ["zod's transform", z.string().transform((url) => (isHttps(url) ? url : ""))],
    ["zod/mini", mini.string().check(mini.refine(isHttps))],
    ["zod 3", z3.string().refine(isHttps)],
    ["Valibot", v.pipe(v.string(), v.check(isHttps))],
  ])("%s: a check that throws refuses a write, and makes a read invalid", async (name, schema) => {
    const [prefix, invalid] = [`throws/${name}/`, []];
    const keys = etcd.keyspace(prefix, json(schema), { onInvalid: ({ key }) => invalid.push(key) });
    await keys.put("good", "https://a");
    await expect(keys.put("good", "bad")).rejects.toThrow("cannot be encoded: Invalid URL");
    await expect(keys.update("good", () => "bad")).rejects.toThrow("cannot be encoded: Invalid URL");
    const commit = async () => etcd.commit({ then: [keys.op.put("good", "bad")] });
    await expect(commit()).rejects.toThrow("cannot be encoded: Invalid URL");
    await etcd.keyspace(prefix).put("bad", '"bad"');
    await expect(keys.get("bad")).rejects.toBeInstanceOf(InvalidValueError);
    await using view = await keys.view();
    expect([[...view], invalid]).toEqual([[["good", "https://a"]], [`${prefix}bad`]]);
  });

  const ada = (visits) => ({ name: "Ada", visits });
  const isCounted = async ({ visits }) => visits > 0;

  describe.each([
    ["Yup", yup.object({ name: yup.string(), visits: yup.number().min(1, "too low") })],
    ["zod", z.object({ name: z.string(), visits: z.number() }).refine(isCounted, "too low")],
    ["zod 3", z3.object({ name: z3.string(), visits: z3.number() }).refine(isCounted, "too low")],
    ["Valibot", v.pipeAsync(v.object({ name: v.string(), visits: v.number() }), v.checkAsync(isCounted, "too low"))],
    ["a function", async (user) => ((await isCounted(user)) ? user : Promise.reject(new Error("too low")))],
  ])("%s with an asynchronous check", (name, schema) => {
    it("gives values and no promises", async () => {
      const keys = etcd.keyspace(`values/${name}/`, json(schema));
      const written = await keys.put("a", ada(41));
      await using view = await keys.view();
      const states = keys.follow();
      expect([view.get("a"), (await states.next()).value.get("a")]).toEqual([ada(41), ada(41)]);
      const updated = await keys.update("a", (user) => ({ ...user, visits: (user.visits ?? 0) + 1 }));
      await view.waitFor(updated.revision);
      const changes = keys.watch({ fromRevision: updated.revision });
      const { entry, previous } = (await changes.next()).value;
      const past = [];
      for await (const change of keys.history("a")) past.push(change.entry.value);
      expect([written.value, previous.value, past[0]]).toEqual(Array(3).fill(ada(41)));
      const entries = [
        updated,
        entry,
        await keys.get("a"),
        ...(await keys.getMany(["a"])),
        ...(await keys.page()).entries,
      ];
      for await (const listed of keys.list()) entries.push(listed);
      entries.push(await keys.put("b", ada(42)));
      const values = [
        ...entries.map(({ value }) => value),
        view.get("a"),
        (await states.next()).value.get("a"),
        past[1],
      ];
      expect(values).toEqual(Array(10).fill(ada(42)));
      await Promise.all([states.return(), changes.return()]);
    });

    it("stops every kind of write", async () => {
      const keys = etcd.keyspace(`writes/${name}/`, json(schema));
      const writes = [
        () => keys.put("a", ada(0)),
        () => keys.put("a", ada(0), { ttl: 60 }),
        () => keys.update("a", () => ada(0)),
        () => etcd.commit({ then: [keys.op.put("b", ada(1))], else: [keys.op.put("a", ada(0))] }),
        () => etcd.commit({ then: [keys.op.put("a", ada(0), { ttl: 60 })] }),
        () => etcd.client.kv.txn({ success: [op.txn({ success: [keys.op.put("a", ada(0))] })] }),
      ];
      for (const write of writes) await expect(write()).rejects.toThrow(/cannot be encoded: .*too low/);
      // The run fails on an unhandled rejection.
      keys.op.put("never committed", ada(0));
      expect(await keys.count()).toBe(0);
    });

    it("checks reads", async () => {
      const invalid = [];
      const keys = etcd.keyspace(`reads/${name}/`, json(schema), { onInvalid: (error) => invalid.push(error) });
      await etcd.keyspace(`reads/${name}/`, json()).put("a", ada(0));
      await expect(keys.get("a")).rejects.toBeInstanceOf(InvalidValueError);
      await expect(keys.update("a", (user) => ({ ...user }))).rejects.toThrow("too low");
      await using view = await keys.view();
      expect([view.size, invalid.length]).toEqual([0, 1]);
    });
  });

  // The run fails on an unhandled rejection.
  it.each([
    ["zod", z.string().refine(async (url) => isHttps(url))],
    ["zod/mini", mini.string().check(mini.refine(async (url) => isHttps(url)))],
    ["zod 3", z3.string().refine(async (url) => isHttps(url))],
  ])(
    "%s: an asynchronous check that throws makes a read invalid, and does not end the process",
    async (name, schema) => {
      const [prefix, invalid] = [`rejects/${name}/`, []];
      const keys = etcd.keyspace(prefix, json(schema), { onInvalid: ({ key }) => invalid.push(key) });
      await using view = await keys.view();
      await view.waitFor((await etcd.keyspace(prefix).put("bad", '"bad"')).revision);
      await expect(keys.get("bad")).rejects.toBeInstanceOf(InvalidValueError);
      await expect(keys.put("other", "bad")).rejects.toThrow("Invalid URL");
      expect([view.size, invalid]).toEqual([0, [`${prefix}bad`]]);
    },
  );

  it("a view checks the changes that have gathered all at once", async () => {
    const checks = [];
    const keys = etcd.keyspace("slow/", json(yup.number().test(() => new Promise((pass) => checks.push(pass)))));
    await using view = await keys.view();
    const raw = etcd.keyspace("slow/");
    await raw.put("first", "0");
    await expect.poll(() => checks.length).toBe(1);
    for (let n = 1; n <= 20; n++) await raw.put(`key ${n}`, String(n));
    checks[0](true);
    await expect.poll(() => checks.length).toBeGreaterThan(2);
    expect([...view]).toEqual([["first", 0]]);
  });

  it("a check that hangs ends with the call's signal", async () => {
    const ending = new AbortController();
    const hang = () => new Promise(() => ending.abort(new Error("ended")));
    await etcd.keyspace("hangs/").put("a", "1");
    const keys = etcd.keyspace("hangs/", json(z.number().refine(hang)));
    await expect(keys.get("a", { signal: ending.signal })).rejects.toThrow("ended");
  });

  it("a write whose check hangs ends at its deadline, and is not done", async () => {
    const keys = etcd.keyspace(
      "hangs/",
      json(() => new Promise(() => {})),
    );
    await expect(keys.put("b", 1, { timeoutMs: 10 })).rejects.toMatchObject({ code: 4, outcome: "notDone" });
  });
});
