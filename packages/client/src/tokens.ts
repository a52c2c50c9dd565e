/** The token that calls carry: fetched before the first of them, and again when a server no longer accepts it. */

import type { EtcdError } from "@etcd-ts/api";
import type { MetadataEntries } from "@etcd-ts/grpc";

/** Source: etcd api/v3rpc/rpctypes/metadatafields.go; the value is major.minor of the API this client knows. */
const versionEntry: readonly [string, string] = ["client-api-version", "3.7"];

export interface TokenOptions {
  /** A token made elsewhere, which is sent as it is. */
  readonly token?: string | undefined;
  /** Fetches one; resolves with undefined where authentication is off. Absent: calls carry `token`, or none. */
  readonly authenticate?: (() => Promise<string | undefined>) | undefined;
}

/**
 * A JWT holds the auth revision of its login, so only a new token gets past a change of users or roles. With a simple token or a
 * certificate, each request gets the current revision. A simple token is letters, a dot and a Raft index.
 */
export function hasFixedAuthRevision(metadata: MetadataEntries): boolean {
  return metadata.some(([name, value]) => /^(token|authorization)$/i.test(name) && !/^[^.]+\.\d+$/.test(String(value)));
}

export class Tokens {
  readonly #authenticate: TokenOptions["authenticate"];
  #metadata: MetadataEntries = [versionEntry];
  #isReady: boolean;
  #fetching: Promise<void> | undefined;

  constructor({ token, authenticate }: TokenOptions) {
    this.#authenticate = authenticate;
    this.#isReady = authenticate === undefined;
    this.#setToken(token);
  }

  /** Returns the metadata for a call that is sent now. */
  get metadata(): MetadataEntries {
    return this.#metadata;
  }

  /** It is false while a token must be fetched with `renew`, or is being fetched. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /**
   * Returns true when a new token may cure the error: it was refused before anything was done. Source: etcd
   * client/v3/retry_interceptor.go shouldRefreshToken.
   */
  cures({ reason }: EtcdError): boolean {
    if (this.#authenticate === undefined) return false;
    return reason === "invalidAuthToken" || reason === "authOldRevision" || reason === "userEmpty";
  }

  /**
   * Fetches a token in place of the one in `refused`, once for all concurrent callers. Nothing is fetched for a call
   * that was refused with an earlier one.
   */
  renew(refused: MetadataEntries = this.#metadata): Promise<void> {
    const authenticate = this.#authenticate;
    if (authenticate === undefined || (this.#isReady && refused !== this.#metadata)) return Promise.resolve();
    this.#isReady = false;
    this.#fetching ??= authenticate()
      .then((token) => {
        this.#setToken(token);
        this.#isReady = true;
      })
      .finally(() => {
        this.#fetching = undefined;
      });
    return this.#fetching;
  }

  /** The next call fetches a token first, if it can. */
  forget(): void {
    this.#isReady = this.#authenticate === undefined;
  }

  #setToken(token: string | undefined): void {
    this.#metadata = token === undefined ? [versionEntry] : [versionEntry, ["token", token]];
  }
}
