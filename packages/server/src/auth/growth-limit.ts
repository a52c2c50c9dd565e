/**
 * Limits what huge names and permissions add to the users and roles. No quota counts them, yet long names stay in memory,
 * and each grant rewrites its whole role. A member that ran out of memory over them would do so again at every start.
 */

import { InternalField } from "@etcd-ts/api";
import { StatusCode } from "@etcd-ts/grpc";
import type { AuthTable } from "@etcd-ts/store";
import type { Refusal } from "../refusal.js";

/** Smaller requests always pass. This is also the longest name that Go etcd can store. */
const smallBytesMax = 32 << 10;

const growing: ReadonlySet<InternalField> = new Set([
  InternalField.authUserAdd,
  InternalField.authUserChangePassword,
  InternalField.authUserGrantRole,
  InternalField.authRoleAdd,
  InternalField.authRoleGrantPermission,
]);

interface Request {
  readonly ended: boolean;
  readonly isProposed: boolean;
}

export class GrowthLimit {
  readonly #table: Pick<AuthTable, "revision" | "storedBytes">;
  readonly #bytesMax: number;
  #stored = { revision: 0, bytes: 0 };
  #admitted: { readonly request: Request; readonly bytes: number }[] = [];

  constructor(table: Pick<AuthTable, "revision" | "storedBytes">, bytesMax: number) {
    this.#table = table;
    this.#bytesMax = bytesMax;
  }

  /** Returns the refusal, or counts the request for as long as it may still be applied. */
  admit(request: Request, field: InternalField, bytes: number): Refusal | undefined {
    if (bytes <= smallBytesMax || !growing.has(field)) return undefined;
    const { revision } = this.#table;
    if (revision !== this.#stored.revision) this.#stored = { revision, bytes: this.#table.storedBytes() };
    if (this.#stored.bytes >= this.#bytesMax) {
      const message = `etcdserver: users and roles take ${this.#stored.bytes} bytes; with this memory limit a request may add at most ${smallBytesMax} more`;
      return { code: StatusCode.resourceExhausted, message };
    }
    this.#admitted = this.#admitted.filter((each) => !each.request.ended || each.request.isProposed);
    const expectedBytes = this.#admitted.reduce((sum, each) => sum + each.bytes, this.#stored.bytes);
    if (expectedBytes >= this.#bytesMax) return "requestTooManyRequests";
    this.#admitted.push({ request, bytes });
    return undefined;
  }
}
