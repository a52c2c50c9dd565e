/**
 * Ranges whose end lies before their key, asked for by who has random grants: our member permits what Go etcd permits,
 * since in a mixed cluster the answer decides whether a transaction is done.
 */

import { EtcdClient } from "@etcd-ts/client";
import { afterAll, expect, test } from "vitest";
import { ourMember, type Server, subject } from "../../harness/contract/client-servers.js";
import { SeededRandom } from "../../harness/fuzz/random-messages.js";

const letters = [..."abcdefghijklmnopqrstuvwxyz"];
const servers: Server[] = [];
const clients: EtcdClient[] = [];

afterAll(async () => {
  for (const client of clients) client.close();
  await Promise.all(servers.map((server) => server.close()));
});

interface Side {
  readonly root: EtcdClient;
  readonly user: EtcdClient;
}

async function start(from: typeof ourMember): Promise<Side> {
  const server = await from.start();
  servers.push(server);
  const connect = (username?: string): EtcdClient => {
    const credentials = username === undefined ? {} : { credentials: { username, password: username } };
    const client = new EtcdClient({ endpoints: [server.endpoint], ...credentials });
    clients.push(client);
    return client;
  };
  const { auth } = connect();
  for (const name of ["root", "user"]) await auth.userAdd(name, name);
  await auth.userGrantRole("root", "root");
  await auth.enable();
  return { root: connect("root"), user: connect("user") };
}

/** The questions, each with whether it was answered. */
async function ask({ root, user }: Side, seed: number): Promise<string[]> {
  const random = new SeededRandom(seed);
  for (const role of ["one", "two"]) {
    await root.auth.roleAdd(role);
    for (let count = random.below(12); count > 0; count--) {
      const at = random.below(25);
      const range = { key: letters[at] ?? "", rangeEnd: letters[at + 1 + random.below(25 - at)] ?? "" };
      await root.auth.roleGrantPermission(role, { type: "READ", ...range });
    }
    await root.auth.userGrantRole("user", role);
  }
  const answers = Array.from({ length: 40 }, async () => {
    const at = 1 + random.below(25);
    const [key, rangeEnd] = [letters[at] ?? "", letters[random.below(at)] ?? ""];
    const isPermitted = await user.kv.get(key, { rangeEnd }).then(
      () => true,
      (error: Error) => !error.message.includes("permission denied"),
    );
    return `${key} to ${rangeEnd}: ${isPermitted}`;
  });
  const all = await Promise.all(answers);
  for (const role of ["one", "two"]) await root.auth.roleDelete(role);
  return all;
}

test("are permitted as by Go etcd", async () => {
  const [ours, theirs] = [await start(ourMember), await start(subject)];
  for (let seed = 1; seed <= 60; seed++) {
    expect(await ask(ours, seed), `seed ${seed}`).toEqual(await ask(theirs, seed));
  }
});
