/** The client itself: a namespace without a prefix, and the cluster's other services. */

import { Role, User } from "./auth.js";
import type { ICallable } from "./calls.js";
import { AuthClient, ClusterClient, MaintenanceClient } from "./gen/rpc.js";
import { emptyKey } from "./keys.js";
import { Namespace } from "./namespace.js";
import type { IOptions } from "./options.js";
import { ConnectionPool } from "./pool.js";

/**
 * A client as that of the npm package `etcd3`.
 *
 *     const client = new Etcd3({ hosts: "127.0.0.1:2379" });
 *     await client.put("greeting").value("hello");
 *     console.log(await client.get("greeting").string());
 *     client.close();
 */
export class Etcd3 extends Namespace {
  readonly auth: AuthClient;
  readonly maintenance: MaintenanceClient;
  readonly cluster: ClusterClient;

  /** Nothing is connected before the first call. */
  constructor(options: IOptions = {}) {
    super(emptyKey, new ConnectionPool(options));
    this.auth = new AuthClient(this.pool);
    this.maintenance = new MaintenanceClient(this.pool);
    this.cluster = new ClusterClient(this.pool);
  }

  /** Lists all roles. */
  async getRoles(): Promise<Role[]> {
    return (await this.auth.roleList()).roles.map((role) => this.role(role));
  }

  /** The role of this name, which need not exist yet. */
  role(name: string): Role {
    return new Role(this.auth, name);
  }

  /** Lists all users. */
  async getUsers(): Promise<User[]> {
    return (await this.auth.userList()).users.map((user) => this.user(user));
  }

  /** The user of this name, who need not exist yet. */
  user(name: string): User {
    return new User(this.auth, name);
  }

  /** From now on `callable.exec(service, method, request)` responds in the server's place. */
  mock<T extends Partial<ICallable>>(callable: T): T {
    this.pool.mock(callable);
    return callable;
  }

  /** Calls go to the servers again. */
  unmock(): void {
    this.pool.unmock();
  }

  /** Ends calls and watches. Leases run out by themselves. */
  close(): void {
    this.pool.close();
  }
}
