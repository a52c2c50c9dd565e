/**
 * A real etcd for a test suite, without a container:
 *
 *     import * as hooks from "vitest"; // or "@jest/globals", or "node:test"
 *     import { etcdForTests } from "@etcd-ts/server";
 *     const etcd = etcdForTests(hooks);
 */

import { type EmbeddedEtcd, type EmbedOptions, startEtcd } from "./embedded.js";

type Hook = (work: () => Promise<void>) => unknown;

/** The module of a test runner: `beforeAll` and `afterAll`, or `before` and `after`, and `beforeEach`. */
export interface TestHooks {
  readonly beforeAll?: Hook;
  readonly before?: Hook;
  readonly afterAll?: Hook;
  readonly after?: Hook;
  readonly beforeEach: Hook;
}

/**
 * A member for the tests of a file or suite, empty before each of them. It is there once tests run. It keeps its data in memory
 * unless the options name a data directory or set `memory: false`.
 */
export function etcdForTests(hooks: TestHooks, options: EmbedOptions = {}): Pick<EmbeddedEtcd, "client" | "endpoints"> {
  let etcd: EmbeddedEtcd | undefined;
  const started = (): EmbeddedEtcd => {
    if (etcd === undefined) throw new Error("etcd is there in tests and hooks only, not while they are being declared");
    return etcd;
  };
  const beforeAll = hooks.beforeAll ?? hooks.before;
  const afterAll = hooks.afterAll ?? hooks.after;
  if (beforeAll === undefined || afterAll === undefined) throw new TypeError("give the test runner's module");
  beforeAll(async () => {
    etcd = await startEtcd({
      ...options,
      memory: options.memory ?? (options.dataDir ?? options["data-dir"]) === undefined,
    });
  });
  hooks.beforeEach(() => started().reset());
  afterAll(async () => {
    await etcd?.close();
  });
  return {
    get client() {
      return started().client;
    },
    get endpoints() {
      return started().endpoints;
    },
  };
}
