/** Who uses the page, and with which rights; both are kept current. It also drives the polling of the cluster's health, which depends on that. */

import { isCurrent } from "@etcd-ts/api";
import {
  allRights,
  isUnknownUser,
  type Rights,
  readAuthStatus,
  readMemberAuthStatus,
  rightsOf,
} from "./access/rights.js";
import { Cell } from "./basics/cell.js";
import { pause } from "./basics/pause.js";
import { Health } from "./cluster/health.js";
import type { Api, WithHeader } from "./gateway/api.js";
import { causeOf } from "./gateway/failure-cause.js";
import { Code, isCode, messageOf } from "./gateway/gateway.js";

export type SignedOutReason =
  /** A user was signed in, and the member has rejected the token. */
  | "expired"
  /** A user or role has changed, which ends all tokens of the kind JWT. */
  | "outdated"
  /** The user that was signed in has been deleted. */
  | "deleted"
  /** The client certificate names a user that does not exist. */
  | "unknownCertificate"
  /** The gateway refuses the client certificate, so nobody can sign in. */
  | "commonName";

export type Access =
  /** No member has responded yet. */
  | { readonly kind: "unknown" }
  /** Authentication is disabled. */
  | { readonly kind: "open" }
  | { readonly kind: "signed-out"; readonly reason?: SignedOutReason | undefined }
  /** With a token, or else by the client certificate. */
  | { readonly kind: "signed-in"; readonly user: string };

const pollIntervalMs = 2000;
/** While something is wrong, the user is waiting for a change. */
const outagePollIntervalMs = 750;
/** With Go etcd, reading the state of authentication goes through the Raft log, so it is done less often. */
const accessIntervalMs = 5000;

export class Session {
  readonly access: Cell<Access> = new Cell<Access>({ kind: "unknown" });
  readonly rights: Cell<Rights> = new Cell(allRights);
  /** Whom the member takes this browser for without a token, once authentication is enabled. */
  readonly certificateUser: Cell<string | undefined> = new Cell<string | undefined>(undefined);
  readonly health: Health;
  readonly #api: Api;
  /** Of the users and roles from which `rights` were read; undefined if the member does not tell. */
  #authRevision: string | undefined;
  #checkedAt = 0;
  #isChecking = false;

  constructor(api: Api) {
    this.#api = api;
    this.health = new Health(api);
    api.gateway.onAccessRefused = (refusal) => {
      if (refusal !== "notPermitted" && api.gateway.token !== undefined) this.#signedOut(refusal);
      else if (this.access.value.kind !== "signed-out") void this.checkAccess();
    };
  }

  /** Polls while the tab is visible. */
  async run(signal: AbortSignal): Promise<void> {
    document.addEventListener("visibilitychange", () => void (document.hidden || this.refresh()), { signal });
    while (!signal.aborted) {
      if (document.hidden) this.health.markOutdated();
      else await this.refresh();
      const { findings, error } = this.health.state.value;
      await pause(error !== undefined || findings.some(isCurrent) ? outagePollIntervalMs : pollIntervalMs, signal);
    }
  }

  /** Never rejects. */
  refresh(): Promise<void> {
    if (performance.now() - this.#checkedAt > accessIntervalMs) void this.checkAccess();
    return this.health.poll(async () => {
      if (this.#mayAccessChange()) await this.#findAccess();
      return this.access.value.kind !== "signed-out";
    });
  }

  /** Notices what others have changed: the user's rights, or that authentication was switched. Never rejects. */
  async checkAccess(): Promise<void> {
    const access = this.access.value;
    if (this.#isChecking) return;
    this.#isChecking = true;
    try {
      if (access.kind === "signed-out") await this.#findAccess();
      // With a client certificate, no request need fail to show that authentication has been enabled.
      else if (access.kind === "open" && (await readMemberAuthStatus(this.#api))?.isEnabled) await this.#findAccess();
      else if (access.kind === "signed-in" && !this.#api.isLeaderless) await this.#readRights(access);
    } catch {
      // The header shows an outage, and the member enforces the rights whatever the page believes.
    } finally {
      this.#isChecking = false;
      this.#checkedAt = performance.now();
    }
  }

  async #readRights(access: Extract<Access, { kind: "signed-in" }>): Promise<void> {
    const { isEnabled, revision } = await readAuthStatus(this.#api);
    if (!isEnabled) return this.access.value === access ? this.authChanged() : undefined;
    if (revision !== undefined && revision === this.#authRevision) return;
    const rights = await rightsOf(this.#api, access.user).catch((error: unknown) => {
      if (!isUnknownUser(error)) throw error;
    });
    if (this.access.value !== access) return;
    this.#authRevision = revision;
    if (rights === undefined) return this.#signedOut(this.isCertified ? "unknownCertificate" : "deleted");
    // Every view reads again when the rights change.
    if (JSON.stringify(rights) !== JSON.stringify(this.rights.value)) this.rights.value = rights;
  }

  /** The user is signed in by the client certificate. */
  get isCertified(): boolean {
    return this.access.value.kind === "signed-in" && this.#api.gateway.token === undefined;
  }

  #mayAccessChange(): boolean {
    const access = this.access.value;
    if (access.kind === "signed-out") return access.reason === "commonName";
    return access.kind === "unknown" || (access.kind === "open" && this.health.state.value.status === undefined);
  }

  async #findAccess(): Promise<void> {
    const before = this.access.value;
    const { isEnabled, revision, certificateUser } = (await readMemberAuthStatus(this.#api)) ?? {};
    this.certificateUser.value = certificateUser;
    if (!isEnabled || certificateUser === undefined) return this.#findAccessByReading();
    // A user who has signed out, or whose token has ended, does not become the certificate's user unasked.
    const mayExistNow = before.kind === "signed-out" && before.reason === "unknownCertificate";
    if (before.kind !== "signed-out" || (mayExistNow && revision !== this.#authRevision))
      await this.#certify(certificateUser, revision, before);
  }

  async #certify(user: string, revision: string | undefined, before: Access): Promise<void> {
    let rights: Rights | undefined;
    let isKnown = true;
    try {
      rights = await rightsOf(this.#api, user);
    } catch (error) {
      // Roles cannot be read without a quorum, but keys can. The member enforces the rights, and they are read later.
      if (!isUnknownUser(error)) [rights, isKnown] = [allRights, false];
    }
    if (this.access.value !== before) return;
    this.#authRevision = isKnown ? revision : undefined;
    if (rights === undefined) return this.#signedOut("unknownCertificate");
    this.rights.value = rights;
    this.access.value = { kind: "signed-in", user };
  }

  /** `auth/status` needs a quorum. A serializable read does not, and fails without a token if authentication is enabled. */
  async #findAccessByReading(): Promise<void> {
    const request = { key: btoa("\0"), count_only: true, serializable: true };
    const options = { timeoutMs: 5000 };
    const before = this.access.value;
    let found: Access = { kind: "open" };
    try {
      // A quarantined member refuses all reads, but still gives its status.
      await this.#api.gateway.call("kv/range", request, options).catch((error: unknown) => {
        if (!isCode(error, Code.dataLoss)) throw error;
        return this.#api.gateway.call("maintenance/status", {}, options);
      });
    } catch (error) {
      if (isCode(error, Code.unavailable)) throw error;
      const needsToken = /user name is empty|invalid auth token/.test(messageOf(error));
      const earlier = before.kind === "signed-out" && before.reason !== "commonName" ? before.reason : undefined;
      if (causeOf(error) === "commonName") found = { kind: "signed-out", reason: "commonName" };
      else if (needsToken) found = { kind: "signed-out", reason: earlier };
      // Any other refusal does not show that authentication has been disabled.
      else if (before.kind === "signed-out" && before.reason !== "commonName") return;
    }
    // The user may have signed in meanwhile.
    if (this.#api.gateway.token !== undefined || (this.isCertified && this.access.value !== before)) return;
    if (found.kind === "open") this.rights.value = allRights;
    if (found.kind !== "open" || this.access.value.kind !== "open") this.access.value = found;
  }

  /** Throws when the member rejects the name and password. */
  async signIn(name: string, password: string): Promise<void> {
    const request = { name, password };
    const response = await this.#api.call<WithHeader & { readonly token?: string }>("auth/authenticate", request);
    this.#api.gateway.token = response.token;
    this.#authRevision = undefined;
    this.rights.value = await rightsOf(this.#api, name).catch((error: unknown) => {
      this.#api.gateway.token = undefined;
      throw error;
    });
    this.access.value = { kind: "signed-in", user: name };
    await this.refresh();
  }

  /** Leaves the sign-in page as the user of the client certificate. */
  async useCertificate(user: string): Promise<void> {
    await this.#certify(user, undefined, this.access.value);
    await this.refresh();
  }

  /** To be called after authentication was enabled or disabled. */
  async authChanged(): Promise<void> {
    this.#api.gateway.token = undefined;
    await this.#findAccess();
    this.health.forget();
    await this.refresh();
  }

  signOut(): void {
    this.#signedOut();
  }

  #signedOut(reason?: SignedOutReason): void {
    this.#api.gateway.token = undefined;
    this.health.forget();
    this.access.value = { kind: "signed-out", reason };
  }
}
