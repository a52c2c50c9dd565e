/** What the tests of the package `etcd3` have in common: a server and a client for each file. */

import * as library from "etcd3";
import { Etcd3 } from "etcd3";
import { afterAll, beforeAll, expect } from "vitest";
import { type Server, subject } from "../../../harness/contract/client-servers.js";
import { uncalledMethods } from "../../../harness/contract/declared-methods.js";

/** 64-bit numbers are text. */
export const text: unknown = expect.stringMatching(/^\d+$/);
export const header: object = { cluster_id: text, member_id: text, revision: text, raft_term: text };

export let server: Server;
export let client: Etcd3;

/** Starts both for the file's tests, which must call every method that these classes declare. */
export function testEveryMethodOf(classes: readonly string[]): void {
  const uncalled = uncalledMethods(library, classes);
  beforeAll(async () => {
    server = await subject.start();
    client = new Etcd3({ hosts: server.endpoint });
  });
  afterAll(async () => {
    client?.close();
    await server?.close();
    expect(uncalled()).toEqual([]);
  });
}
