/**
 * Users and roles in a cluster of our members and Go's: random changes of them through each member, while users with
 * random grants put keys. Whatever an entry is refused for, all members must refuse it: in the end they hold the same
 * users, roles and keys.
 */

import { EtcdError, reasonOfMessage } from "@etcd-ts/api";
import type { EtcdClient } from "@etcd-ts/client";
import { ImageReader } from "@etcd-ts/server/internal";
import { Cluster, type ClusterMember, type Kind } from "../../harness/cluster/cluster.js";
import { SeededRandom } from "../../harness/fuzz/random-messages.js";

const users = ["u1", "u2", "u3", "u4"];
const roles = ["r1", "r2", "r3", "r4"];
const letters = ["a", "b", "c", "d", "e", "f"];
const permissionTypes = ["READ", "WRITE", "READWRITE"] as const;
/** Of more than these with the same key, Go's sort leaves the order to chance: see docs/reference/differences.md. */
const permissionsMax = 12;
const buckets = ["auth", "authUsers", "authRoles"];

/** Makes `changes` changes and puts that succeed. Rejects with what differs. */
export async function changeUsers(kinds: readonly Kind[], { changes, seed }: { changes: number; seed: number }) {
  const cluster = await Cluster.start({ kinds, flags: ["--bcrypt-cost", "4"] });
  try {
    const administration = new Administration(cluster, new SeededRandom(seed));
    await administration.run(changes);
    const hashes = await cluster.hashes();
    demandEqual("keys", new Map(hashes.map(({ name, hash }) => [name, String(hash)])));
    const rows = new Map<string, string>();
    for (const member of cluster.members) rows.set(member.name, await rowsOf(member));
    demandEqual("users and roles", rows);
  } finally {
    await cluster.close();
  }
}

function demandEqual(what: string, byMember: ReadonlyMap<string, string>): void {
  if (new Set(byMember.values()).size === 1) return;
  throw new Error(`the members differ in ${what}:\n${[...byMember].map((each) => each.join(": ")).join("\n")}`);
}

/** A row a line, from a snapshot of the member. */
async function rowsOf({ client }: ClusterMember): Promise<string> {
  const parts: Uint8Array[] = [];
  for await (const { blob } of client.maintenance.snapshot()) parts.push(blob);
  const file = Buffer.concat(parts);
  const opened = ImageReader.open((offset, length) => file.subarray(offset, offset + length)).next();
  if (opened.done !== true) throw new Error("all bytes are at hand");
  const lines: string[] = [];
  for (const bucket of buckets) {
    for (const row of opened.value.rows(bucket)) {
      if (row !== undefined) lines.push(`${bucket} ${Buffer.from(row[0])} ${Buffer.from(row[1]).toString("hex")}`);
    }
  }
  return lines.join("\n");
}

/** Who calls: nobody, or a user with a token. */
type As = { readonly metadata?: readonly (readonly [string, string])[] };

class Administration {
  readonly #cluster: Cluster;
  readonly #random: SeededRandom;
  readonly #tokens = new Map<string, string>();
  /** Permissions granted to each role since it was added. */
  readonly #granted = new Map<string, number>();
  #isOn = false;

  constructor(cluster: Cluster, random: SeededRandom) {
    this.#cluster = cluster;
    this.#random = random;
  }

  /** Ends with authentication off, so that anybody may look. */
  async run(changes: number): Promise<void> {
    for (let done = 0; done < changes;) if (await this.#isDone(() => this.#change())) done++;
    if (this.#isOn) await this.#disable();
  }

  /** False when the request was refused; rejects when it has failed. */
  async #isDone(request: () => Promise<unknown>): Promise<boolean> {
    try {
      await request();
      return true;
    } catch (error) {
      if (error instanceof EtcdError && reasonOfMessage(error.message) !== undefined && error.code !== 14) return false;
      throw error;
    }
  }

  #client(): EtcdClient {
    return this.#random.pick(this.#cluster.members).client;
  }

  #as(user: string): As {
    const token = this.#isOn ? this.#tokens.get(user) : undefined;
    return token === undefined ? {} : { metadata: [["token", token]] };
  }

  #change(): Promise<unknown> {
    const random = this.#random;
    const { auth, kv } = this.#client();
    const [user, role, letter] = [random.pick(users), random.pick(roles), random.pick(letters)];
    const as = this.#as(random.chance(20) ? user : "root");
    const dice = random.below(100);
    if (dice < 25) return kv.put(letter, `${dice}`, this.#as(user));
    if (dice < 45) return this.#grant(auth, role, as);
    if (dice < 50) return auth.roleRevokePermission(role, letter, { ...this.#rangeFrom(letter), ...as });
    if (dice < 57) return auth.roleAdd(role, as);
    if (dice < 60) return this.#deleteRole(auth, role, as);
    if (dice < 70) return auth.userAdd(user, random.chance(5) ? undefined : user, as);
    if (dice < 73) return auth.userDelete(user, as);
    if (dice < 78) return auth.userChangePassword(user, random.chance(4) ? "other" : user, as);
    if (dice < 88) return auth.userGrantRole(user, role, as);
    if (dice < 91) return auth.userRevokeRole(user, role, as);
    if (dice < 98) return this.#login(user);
    return this.#isOn ? this.#disable() : this.#enable();
  }

  #rangeFrom(letter: string): { readonly rangeEnd?: string } {
    return this.#random.chance(2) ? {} : { rangeEnd: `${letter}~` };
  }

  async #grant(auth: EtcdClient["auth"], role: string, as: As): Promise<void> {
    const granted = this.#granted.get(role) ?? 0;
    if (granted === permissionsMax) return this.#deleteRole(auth, role, as);
    const key = this.#random.pick(letters);
    const type = this.#random.pick(permissionTypes);
    await auth.roleGrantPermission(role, { type, key, ...this.#rangeFrom(key) }, as);
    this.#granted.set(role, granted + 1);
  }

  async #deleteRole(auth: EtcdClient["auth"], role: string, as: As): Promise<void> {
    await auth.roleDelete(role, as);
    this.#granted.delete(role);
  }

  async #login(user: string): Promise<void> {
    const { token } = await this.#client().auth.authenticate(user, user);
    this.#tokens.set(user, token);
  }

  async #enable(): Promise<void> {
    const { auth } = this.#client();
    await this.#isDone(() => auth.userAdd("root", "root"));
    await auth.userGrantRole("root", "root");
    await auth.enable();
    this.#isOn = true;
    await this.#login("root");
    for (const user of users) await this.#isDone(() => this.#login(user));
  }

  /** By the member that made the token: a Go member refuses one that it has not applied yet. */
  async #disable(): Promise<void> {
    const { auth } = this.#client();
    const { token } = await auth.authenticate("root", "root");
    await auth.disable({ metadata: [["token", token]] });
    this.#isOn = false;
  }
}
