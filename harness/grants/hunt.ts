/**
 * Users with random grants make random requests of a member in this process; no message of any answer may show a key, by
 * its name or its value, that its user may not read, and no request may succeed that tells of one. The grants are drawn
 * anew while watches are open.
 *
 * All that a round does follows from its seed. What a refusal tells is etcd's own affair: which error it is, no more.
 */

import { auth, bytesFromLatin1, kv, lease, type Method, messageBytes, watch } from "@etcd-ts/api";
import { EtcdClient } from "@etcd-ts/client";
import { connectInProcess, type InProcessConnection, type Status } from "@etcd-ts/grpc";
import { type Etcd, startEtcd } from "@etcd-ts/server";
import { HealthService, memberServices } from "@etcd-ts/server/internal";
import { SeededRandom } from "../fuzz/random-messages.js";
import { allKeys, holds, type KeyRange, keysShown, randomGrant, wireRange } from "./key-ranges.js";
import { leaseIds, type Program, Programs } from "./programs.js";

const roles = ["r0", "r1", "r2", "r3", "r4", "r5"];
const anyPort = "http://127.0.0.1:0";
const grantKinds = [0, 1, 2] as const;
const write = 1;
/** In two halves, between which the grants change. */
export const programsPerRound = 100;

/** Who asks, and which keys he may read. */
interface User {
  readonly name: string;
  readonly token: string;
  readable: ReadonlySet<string>;
}

export interface Findings {
  /** One line for each. */
  readonly leaks: readonly string[];
  /** Messages that have shown keys, rightly: with none the search would be in vain. */
  readonly showing: number;
}

export class GrantsHunt {
  readonly #etcd: Etcd;
  readonly #connection: InProcessConnection;
  readonly #root: User;
  readonly #users: readonly User[];
  readonly #watches = new Set<ReturnType<InProcessConnection["open"]>>();
  #leaks: string[] = [];
  #showing = 0;

  private constructor(etcd: Etcd, connection: InProcessConnection, [root, ...users]: readonly [User, ...User[]]) {
    this.#etcd = etcd;
    this.#connection = connection;
    this.#root = root;
    this.#users = users;
  }

  static async start(): Promise<GrantsHunt> {
    const urls = { "listen-client-urls": anyPort, "advertise-client-urls": anyPort, "listen-peer-urls": anyPort };
    const etcd = await startEtcd({ ...urls, memory: true, "log-level": "error", "bcrypt-cost": 4 });
    const client = new EtcdClient({ endpoints: etcd.clientUrls });
    const names = ["u0", "u1", "u2", "u3", "u4", "u5"];
    for (const name of ["root", ...names]) await client.auth.userAdd(name, "password");
    await client.auth.userGrantRole("root", "root");
    for (const role of roles) await client.auth.roleAdd(role);
    await client.auth.enable();
    const login = async (name: string): Promise<User> => {
      const { token } = await client.auth.authenticate(name, "password");
      return { name, token, readable: new Set(name === "root" ? allKeys : []) };
    };
    const root = await login("root");
    const users = await Promise.all(names.map(login));
    client.close();
    const services = memberServices(etcd.member, new HealthService(), {
      maxTxnOps: 128,
      maxRequestBytes: 1_572_864,
      strictReconfigCheck: true,
      progressNotifyMs: 0,
    });
    return new GrantsHunt(etcd, connectInProcess(services, etcd.member.clock), [root, ...users]);
  }

  async round(seed: number): Promise<Findings> {
    this.#leaks = [];
    this.#showing = 0;
    const random = new SeededRandom(seed);
    // Now and then the events of one revision are more than a message takes.
    const programs = new Programs(random, random.chance(50) ? 60_000 : 0);
    await this.#emptyLeases();
    for (let half = 0; half < 2; half++) {
      await this.#drawGrants(random);
      await this.#fill();
      const calls: Promise<unknown>[] = [];
      for (let i = 0; i < programsPerRound / 2; i++) {
        const user = random.chance(4) ? this.#root : random.pick(this.#users);
        calls.push(this.#run(user, programs.next(this.#etcd.member.mvcc.currentRevision())));
      }
      await Promise.all(calls);
    }
    for (const call of this.#watches) call.cancel();
    this.#watches.clear();
    return { leaks: this.#leaks, showing: this.#showing };
  }

  async close(): Promise<void> {
    this.#connection.close();
    await this.#etcd.close();
  }

  /** Every key, some of them attached to leases. */
  async #fill(): Promise<void> {
    const success = allKeys.map((name, i) => {
      const key = bytesFromLatin1(name);
      return { request: { kind: "requestPut", value: { key, value: key, lease: leaseIds[i] ?? 0n } } } as const;
    });
    await this.#asRoot(kv.txn, { success });
  }

  async #emptyLeases(): Promise<void> {
    for (const id of leaseIds) {
      const { message } = await this.#call(
        this.#root,
        lease.leaseRevoke.path,
        messageBytes(lease.leaseRevoke.request, { id }),
      );
      if (message !== "" && !message.includes("not found")) throw new Error(message);
      await this.#asRoot(lease.leaseGrant, { id, ttl: 100_000 });
    }
  }

  /**
   * While the roles change, their users have some of their old grants and some of the new ones; from the last answer on
   * the new ones alone.
   */
  async #drawGrants(random: SeededRandom): Promise<void> {
    const changes: (() => Promise<void>)[] = [];
    const readableBy = new Map<string, KeyRange[]>();
    for (const role of roles) {
      changes.push(
        () => this.#asRoot(auth.roleDelete, { role }),
        () => this.#asRoot(auth.roleAdd, { name: role }),
      );
      const readable: KeyRange[] = [];
      for (let count = random.below(4); count > 0; count--) {
        const range = randomGrant(random);
        const permType = random.pick(grantKinds);
        // Granted again, a range of the same role may keep what it had: see `withPermission`.
        if (permType !== write) readable.push(range);
        const perm = { permType, ...wireRange(range) };
        changes.push(() => this.#asRoot(auth.roleGrantPermission, { name: role, perm }));
      }
      readableBy.set(role, readable);
    }
    const next = new Map<User, ReadonlySet<string>>();
    for (const user of this.#users) {
      const held = roles.filter(() => random.chance(3));
      const ranges = held.flatMap((role) => readableBy.get(role) ?? []);
      const readable = new Set(allKeys.filter((key) => ranges.some((range) => holds(range, key))));
      next.set(user, readable);
      user.readable = new Set([...user.readable, ...readable]);
      for (const role of held) changes.push(() => this.#asRoot(auth.userGrantRole, { user: user.name, role }));
    }
    await Promise.all(changes.map((change) => change()));
    for (const [user, readable] of next) user.readable = readable;
  }

  async #asRoot<Request, RequestInit, Response, ResponseInit>(
    method: Method<Request, RequestInit, Response, ResponseInit>,
    request: RequestInit,
  ): Promise<void> {
    const { code, message } = await this.#call(this.#root, method.path, messageBytes(method.request, request));
    if (code !== 0) throw new Error(`${method.name}: ${message}`);
  }

  async #run(user: User, program: Program): Promise<void> {
    const { code } = await this.#call(user, program.path, program.request);
    if (code !== 0) return;
    const hidden = allKeys.find((key) => !user.readable.has(key) && program.reads.some((range) => holds(range, key)));
    if (hidden !== undefined) this.#leaked(user, program, `succeeds although it discloses ${hidden}`);
  }

  /** Resolves when the call has ended; a watch when it has been created or refused. */
  #call(user: User, path: string, request: Uint8Array): Promise<Status> {
    return new Promise((resolve) => {
      const isWatch = path === watch.watch.path;
      const look = (bytes: Uint8Array): void => {
        const shown = keysShown(bytes);
        if (shown.size > 0 && user !== this.#root) this.#showing++;
        const hidden = [...shown].filter((key) => !user.readable.has(key));
        if (hidden.length > 0) this.#leaked(user, { path, request }, `shows ${hidden.join(" ")}`);
      };
      const call = this.#connection.open(
        path,
        { metadata: [["token", user.token]] },
        {
          onMessage: (bytes) => {
            look(bytes);
            if (isWatch) resolve({ code: watch.watch.response.decode(bytes).canceled ? 7 : 0, message: "" });
          },
          onEnd: (status) => {
            look(Buffer.from(status.message));
            resolve(status);
          },
        },
      );
      call.send(request.length, (target, offset) => target.set(request, offset));
      if (isWatch) this.#watches.add(call);
      else call.halfClose();
    });
  }

  #leaked(user: User, { path, request }: Pick<Program, "path" | "request">, what: string): void {
    const readable = [...user.readable].join(" ") || "nothing";
    this.#leaks.push(
      `${path} ${what} to ${user.name}, who may read ${readable}: ${Buffer.from(request).toString("hex")}`,
    );
  }
}
