/**
 * Identifies the caller. With authentication on, a call is identified by its token or, when client certificates are
 * required, by its certificate. A token takes precedence, and a valid certificate does not make up for an invalid
 * token.
 *  Source: etcd server/auth/store.go AuthInfoFromCtx, AuthInfoFromTLS, server/etcdserver/v3_server.go Authenticate.
 */

import { auth, equalBytes, messageBytes } from "@etcd-ts/api";
import { encodeInternalAuthenticateRequest, sizeInternalAuthenticateRequest } from "@etcd-ts/api/etcdserverpb";
import { shortened } from "@etcd-ts/cli";
import type { AuthTable, Sender } from "@etcd-ts/store";
import type { ProposalOutcome } from "../consensus/proposals.js";
import type { Logger } from "../env.js";
import type { Refusal } from "../refusal.js";
import { relayedMetadata } from "../relayed-call.js";
import type { TimedCall } from "../scheduler/overload.js";
import type { Passwords, Refused } from "./passwords.js";
import type { Tokens, WaitForIndex } from "./tokens.js";

/** The configured authentication methods. */
export interface LoginMeans {
  readonly passwords: Passwords;
  readonly tokens: Tokens;
  /** Whether the common name of a client's certificate is a user: `--client-cert-auth`. */
  readonly trustsCertificates: boolean;
}

export interface AuthenticationPorts extends LoginMeans {
  readonly logger: Logger;
  readonly table: AuthTable;
  readonly waitForIndex: WaitForIndex;
  /** Resolves once the local state is linearizable, or with the reason why it is not. */
  linearizableRead(): Promise<Refusal | undefined>;
  /** Proposes an `authenticate` entry with this request. */
  propose(request: Uint8Array): Promise<ProposalOutcome>;
}

/** The credentials that a call carries. */
export interface Credentials {
  /** First value of a metadata name. */
  header(name: string): string | undefined;
  readonly peer: { readonly commonName: string | undefined };
  /** The call is the member's own. */
  readonly isMember?: boolean;
}

type PasswordHash = ReturnType<AuthTable["passwordHash"]>;

export type Hashed = { readonly password: ""; readonly hashedPassword: string };
export type Login = { readonly token: string; readonly revision: number } | Refused;

/** The sender of a call without credentials, or while authentication is off. */
export const nobody: Sender = { username: "", authRevision: 0 };
const authenticateCodec = { size: sizeInternalAuthenticateRequest, encode: encodeInternalAuthenticateRequest };
const bearer = "Bearer ";
/** A login fails only if its password is changed during this many comparisons in a row. */
const attemptsMax = 10;

export class Authentication {
  readonly #ports: AuthenticationPorts;

  constructor(ports: AuthenticationPorts) {
    this.#ports = ports;
  }

  /** See `AuthTable.permissions`: while it is the same, a call's sender is the same too, unless its token ends. */
  get permissions(): number {
    return this.#ports.table.permissions;
  }

  /** The call's current user; undefined if its token is not known to be valid: see `learn`. */
  callerOf(call: Credentials): Sender | undefined {
    const { table, tokens } = this.#ports;
    if (!table.isEnabled) return nobody;
    if (call.isMember === true) return this.member;
    const token = tokenOf(call);
    return token === undefined ? this.#certified(call) : tokens.find(token, table.revision);
  }

  /** Makes a call's token known to `callerOf`, if it is valid. `done` may be called at once. */
  learn(call: Credentials, done: () => void): void {
    const { tokens, waitForIndex } = this.#ports;
    tokens.learn(tokenOf(call) ?? "", waitForIndex, done);
  }

  /** The member itself: its own requests may do everything, whatever tokens there are. */
  get member(): Sender {
    const { table } = this.#ports;
    return table.isEnabled ? { username: "root", authRevision: table.revision } : nobody;
  }

  /** What a request that sets a password is proposed with: in clear it never enters the log. */
  async hashPassword(name: string, password: string): Promise<Hashed | Refused> {
    const result = await this.#ports.passwords.hash(name, password);
    return "refusal" in result ? result : { ...result, password: "" };
  }

  /** See `Passwords.refusesEarly`. */
  refusesLoginEarly(request: TimedCall): boolean {
    return this.#ports.passwords.refusesEarly(request);
  }

  /** Issues a token if the password is right. */
  async login(name: string, password: string, request?: { readonly ended: boolean }): Promise<Login> {
    const { table, tokens } = this.#ports;
    const refusal = await this.#ports.linearizableRead();
    if (refusal !== undefined) return { refusal };
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      if (!table.isEnabled) return { refusal: "authNotEnabled" };
      const compared = table.passwordHash(name);
      const refused = await this.#refusePassword(name, password, request);
      if (refused !== undefined) return refused;
      const outcome = await this.#ports.propose(
        messageBytes(authenticateCodec, { name, simpleToken: tokens.newPrefix() }),
      );
      if (outcome.kind !== "auth") return { refusal: refusalOf(outcome) };
      if (!isSameHash(table.passwordHash(name), compared)) continue;
      const assigned = auth.authenticate.response.decode(outcome.response).token;
      const issued = await tokens.issue({ username: name, authRevision: table.revision }, assigned);
      return "refusal" in issued ? issued : { ...issued, revision: outcome.revision };
    }
    return { refusal: "authOldRevision" };
  }

  /** Identifies a caller by password or certificate, without a quorum. This member's table may be out of date. */
  async checkLocally(
    call: Credentials,
    given: { readonly name: string; readonly password: string } | undefined,
    request: { readonly ended: boolean },
  ): Promise<Sender | Refused> {
    const { table } = this.#ports;
    if (!table.isEnabled) return nobody;
    if (given === undefined) return this.#certified(call);
    const refused = await this.#refusePassword(given.name, given.password, request);
    return refused ?? { username: given.name, authRevision: table.revision };
  }

  async #refusePassword(
    name: string,
    password: string,
    request?: { readonly ended: boolean },
  ): Promise<Refused | undefined> {
    const { table, passwords, logger } = this.#ports;
    const hash = table.passwordHash(name);
    if (hash === "none") return { refusal: "noPasswordUser" };
    const compared = await passwords.compare(hash === undefined ? "" : name, password, hash, request);
    if ("refusal" in compared) return compared;
    if (compared.matches) return undefined;
    logger.log("warn", "invalid authentication was requested", { user: shortened(name) });
    return { refusal: "authFailed" };
  }

  #certified(call: Credentials): Sender {
    const { table, trustsCertificates } = this.#ports;
    if (!trustsCertificates || call.peer.commonName === undefined || isRelayed(call)) return nobody;
    return { username: call.peer.commonName, authRevision: table.revision };
  }
}

/**
 * The sender with which a write is repeated that a change of users or roles has overtaken. A change can revoke a token,
 * so a token vouches only for the present revision. No change affects whom a certificate names. Its write gets a revision
 * that is never old, and apply judges it by the user's permissions at that moment, however many changes follow each other.
 */
export function renewedSender(caller: Sender | undefined, call: Pick<Credentials, "header">): Sender | undefined {
  if (caller === undefined || caller.username === "" || tokenOf(call) !== undefined) return caller;
  return { username: caller.username, authRevision: Number.MAX_SAFE_INTEGER };
}

/** A certificate grants no permissions to a call that its holder makes for somebody else. */
export function isRelayed(call: Pick<Credentials, "header">): boolean {
  return call.header(relayedMetadata[0]) !== undefined;
}

/**
 * The name under which quotas, flows and `top` count a call: the user, else the common name of the certificate; empty
 * for an anonymous client.
 */
export function clientName(caller: Sender | undefined, { peer }: Pick<Credentials, "peer">): string {
  return caller?.username || (peer.commonName ?? "");
}

export function tokenOf(call: Pick<Credentials, "header">): string | undefined {
  const token = call.header("token") ?? call.header("authorization");
  return token?.startsWith(bearer) ? token.slice(bearer.length) : token;
}

export function isSameHash(one: PasswordHash, other: PasswordHash): boolean {
  return one instanceof Uint8Array && other instanceof Uint8Array && equalBytes(one, other);
}

function refusalOf(outcome: ProposalOutcome): Refusal {
  if (outcome.kind === "refused") return outcome.reason;
  if (outcome.kind === "failed") return outcome.refusal;
  throw new Error(`assertion failed: an authentication's outcome is its own, not that of a ${outcome.kind}`);
}
