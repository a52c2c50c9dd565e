/** Who uses the page. It also drives the polling of the cluster's health, which depends on that. */

import { isCurrent } from "@etcd-ts/api";
import { allRights, type Rights, rightsOf } from "./access/rights.js";
import { Cell } from "./basics/cell.js";
import { pause } from "./basics/pause.js";
import { Health } from "./cluster/health.js";
import type { Api, WithHeader } from "./gateway/api.js";
import { causeOf } from "./gateway/failure-cause.js";
import { Code, isCode, messageOf } from "./gateway/gateway.js";

export type SignedOutReason =
  /** A user was signed in, and the member has rejected the token. */
  | "expired"
  /** The gateway refuses the client certificate, so nobody can sign in. */
  | "commonName";

export type Access =
  /** No member has responded yet. */
  | { readonly kind: "unknown" }
  /** Authentication is disabled. */
  | { readonly kind: "open" }
  | { readonly kind: "signed-out"; readonly reason?: SignedOutReason | undefined }
  | { readonly kind: "signed-in"; readonly user: string };

const pollIntervalMs = 2000;
/** While something is wrong, the user is waiting for a change. */
const outagePollIntervalMs = 750;

export class Session {
  readonly access: Cell<Access> = new Cell<Access>({ kind: "unknown" });
  readonly rights: Cell<Rights> = new Cell(allRights);
  readonly health: Health;
  readonly #api: Api;

  constructor(api: Api) {
    this.#api = api;
    this.health = new Health(api);
    api.gateway.onTokenRefused = () => this.#signedOut("expired");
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
    return this.health.poll(async () => {
      if (this.#mayAccessChange()) await this.#findAccess();
      return this.access.value.kind !== "signed-out";
    });
  }

  #mayAccessChange(): boolean {
    const access = this.access.value;
    if (access.kind === "signed-out") return access.reason === "commonName";
    return access.kind === "unknown" || (access.kind === "open" && this.health.state.value.status === undefined);
  }

  /** `auth/status` needs a quorum. A serializable read does not, and fails without a token if authentication is enabled. */
  async #findAccess(): Promise<void> {
    const request = { key: btoa("\0"), count_only: true, serializable: true };
    const options = { timeoutMs: 5000 };
    try {
      // A quarantined member refuses all reads, but still gives its status.
      await this.#api.gateway.call("kv/range", request, options).catch((error: unknown) => {
        if (!isCode(error, Code.dataLoss)) throw error;
        return this.#api.gateway.call("maintenance/status", {}, options);
      });
      this.access.value = { kind: "open" };
    } catch (error) {
      if (isCode(error, Code.unavailable)) throw error;
      const needsToken = /user name is empty|invalid auth token/.test(messageOf(error));
      if (causeOf(error) === "commonName") this.access.value = { kind: "signed-out", reason: "commonName" };
      else this.access.value = { kind: needsToken ? "signed-out" : "open" };
    }
  }

  /** Throws when the member rejects the name and password. */
  async signIn(name: string, password: string): Promise<void> {
    const request = { name, password };
    const response = await this.#api.call<WithHeader & { readonly token?: string }>("auth/authenticate", request);
    this.#api.gateway.token = response.token;
    this.rights.value = await rightsOf(this.#api, name);
    this.access.value = { kind: "signed-in", user: name };
    await this.refresh();
  }

  /** To be called after authentication was enabled or disabled. */
  async authChanged(): Promise<void> {
    this.#api.gateway.token = undefined;
    await this.#findAccess();
    this.rights.value = allRights;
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
