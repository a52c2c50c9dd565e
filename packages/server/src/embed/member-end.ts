/** Handles an unrequested end of the member: a fatal failure, or its removal from the cluster. */

import type { Env } from "../env.js";

export interface MemberEndOptions {
  /** Called instead of ending the process. */
  readonly onFailure: ((error: Error) => void) | undefined;
  /** Shuts the member down cleanly. */
  close(): Promise<void>;
}

export class MemberEnd {
  readonly #env: Pick<Env, "logger" | "process">;
  readonly #options: MemberEndOptions;
  #hasEnded = false;
  #cause: Error | undefined;

  constructor(env: Pick<Env, "logger" | "process">, options: MemberEndOptions) {
    this.#env = env;
    this.#options = options;
  }

  /** Nothing that happens from now on is a failure any more. */
  expect(): void {
    this.#hasEnded = true;
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Ends a start that a failure or a removal has overtaken, before it opens ports that are being closed. */
  throwIfEnded(): void {
    if (this.#cause !== undefined) throw this.#cause;
  }

  /** Its state, or its log, may not be what the cluster relies on. */
  failed(error: Error): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#cause = error;
    const { logger, process } = this.#env;
    logger.log("fatal", "member stopped: it cannot go on safely", { error: error.message, stack: error.stack });
    if (this.#options.onFailure === undefined) process.exit(1);
    else this.#options.onFailure(error);
  }

  /**
   * A removal is not a failure, and a restart would learn the same. A member that `rejoins` needs a restart for that,
   * so it exits with a failure status. `reason` replaces the message of a plain removal. Source: etcd server.go run.
   */
  removed(
    { rejoins, reason }: { readonly rejoins: boolean; readonly reason?: string | undefined } = { rejoins: false },
  ): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const { logger, process } = this.#env;
    const error = new Error(reason ?? "the member has been permanently removed from the cluster");
    this.#cause = error;
    logger.log("warn", "server error", { error: error.message });
    const advice = "automatic membership: this member stops; after a restart it waits for a place in the cluster";
    logger.log("warn", rejoins ? advice : "data-dir used by this member must be removed");
    if (this.#options.onFailure !== undefined) this.#options.onFailure(error);
    else void this.#options.close().finally(() => process.exit(rejoins ? 1 : 0));
  }
}
