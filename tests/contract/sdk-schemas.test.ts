/** Keyspaces with Standard Schemas, against our member and Go etcd. tests/e2e/sdk-page.test.ts checks the types. */

import { connect, InvalidValueError, json } from "@etcd-ts/client";
import * as v from "valibot";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { z } from "zod";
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

  it.each([
    ["zod", z.number().refine(async (value) => value > 0, "too low")],
    [
      "Valibot",
      v.pipeAsync(
        v.number(),
        v.checkAsync(async (value) => value > 0, "too low"),
      ),
    ],
  ])("%s: an asynchronous schema checks only reads", async (name, schema) => {
    const keys = etcd.keyspace(`async ${name}`, json(schema));
    await Promise.all([keys.put("good", 1), keys.put("bad", 0)]);
    expect(await (await keys.get("good")).value).toBe(1);
    await expect((await keys.get("bad")).value).rejects.toThrow("too low");
  });
});
