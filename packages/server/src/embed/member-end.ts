/** Handles an unrequested end of the member: a fatal failure, or its removal from the cluster. */

import { LogLostError } from "../consensus/log-lost-error.js";
import { DiskError, type Env } from "../env.js";
import type { Quarantine } from "../quarantine/quarantine.js";
import { RepairOverdueError } from "../repair/repairer.js";
import { DatabaseFileError } from "../storage/backend/database-file-error.js";
import { isDamage } from "../storage/checksums/damage.js";
import { NoRoomError } from "../storage/disk-space.js";
import { WalError } from "../storage/wal/errors.js";
import { ReplacedDirectoryError } from "./kept-directory.js";

type EndEnv = Pick<Env, "clock" | "logger" | "process">;

/** A failed member stops serving after this time, even if its disk hangs. Node ends only when the pending file call has returned. */
const recordMsMax = 2000;

export interface MemberEndOptions {
  /** Called instead of ending the process. */
  readonly onFailure: ((error: Error) => void) | undefined;
  readonly walDir?: string | undefined;
  /** Shuts the member down cleanly. */
  close(): Promise<void>;
}

export class MemberEnd {
  /** It is set once the member's data are open. */
  quarantine: Pick<Quarantine, "isOnlyVoter" | "data"> | undefined;
  readonly #env: EndEnv;
  readonly #options: MemberEndOptions;
  #hasEnded = false;
  #cause: Error | undefined;

  constructor(env: EndEnv, options: MemberEndOptions) {
    this.#env = env;
    this.#options = options;
  }

  /** Nothing that happens from now on is a failure any more. */
  expect(): void {
    this.#hasEnded = true;
    this.#cause ??= new Error("the member was closed");
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** Ends a start that a failure, a removal or a close has overtaken, before it opens ports that are being closed. */
  throwIfEnded(): void {
    if (this.#cause !== undefined) throw this.#cause;
  }

  /** Its state, or its log, may not be what the cluster relies on. */
  failed(error: Error): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#cause = error;
    const { logger } = this.#env;
    logger.log("fatal", "member stopped: it cannot go on safely", failureFields(error));
    if (this.#options.onFailure === undefined) this.#exit(error);
    else this.#options.onFailure(error);
  }

  /** The only voter exits when apply meets damage. Without the record of that, it would start again as a healthy member. */
  #exit(cause: Error): void {
    const { clock, process } = this.#env;
    if (!isDamage(cause) || this.quarantine?.isOnlyVoter !== true) return process.exit(1);
    const timer = clock.setTimer(recordMsMax, () => process.exit(1));
    void this.quarantine.data.settled().then(() => {
      timer.cancel();
      process.exit(1);
    });
  }

  /**
   * A removal is not a failure, and a restart would learn the same. A member that `rejoins` needs a restart for that,
   * so it exits with a failure status. So does one that stops for another `reason`. Source: etcd server.go run.
   */
  removed(
    { rejoins, reason }: { readonly rejoins: boolean; readonly reason?: string | undefined } = { rejoins: false },
  ): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const isRemoval = !rejoins && reason === undefined;
    const { logger, process } = this.#env;
    const error = new Error(reason ?? "the member has been permanently removed from the cluster");
    this.#cause = error;
    logger.log("warn", "server error", { error: error.message });
    const advice =
      "automatic membership: this member stops; its next start checks whether it has a place in the cluster";
    if (rejoins) logger.log("warn", advice);
    if (isRemoval) {
      logger.log("warn", "data-dir used by this member must be removed", {
        advice: "after a recovery or a forced start, move it aside and do not delete it",
      });
    }
    const { walDir } = this.#options;
    if (isRemoval && walDir !== undefined)
      logger.log("warn", "the files in --wal-dir must be removed with it", { "wal-dir": walDir });
    if (this.#options.onFailure !== undefined) this.#options.onFailure(error);
    else void this.#options.close().finally(() => process.exit(isRemoval ? 0 : 1));
  }
}

/** A fault of the machine or of the files gets the step to take. Anything else may be a bug, and gets its stack. */
function failureFields(error: Error): Readonly<Record<string, string | undefined>> {
  const advice = adviceOn(error);
  if (advice === undefined) return { error: error.message, stack: error.stack };
  const hasAdvice = /To recover: |docs\/(incidents|operations)\//.test(error.message);
  return hasAdvice ? { error: error.message } : { error: error.message, advice };
}

function adviceOn(error: Error): string | undefined {
  if (error instanceof NoRoomError || (error instanceof DiskError && ["ENOSPC", "EDQUOT"].includes(error.code))) {
    return "make room on the disk, and start the member again; see docs/incidents/space.md";
  }
  if (
    [DiskError, WalError, DatabaseFileError, LogLostError, ReplacedDirectoryError].some((kind) => error instanceof kind)
  ) {
    return "check the disk and the files, and start the member again; see docs/incidents/start.md";
  }
  return isDamage(error) || error instanceof RepairOverdueError ? "see docs/incidents/damaged-data.md" : undefined;
}
