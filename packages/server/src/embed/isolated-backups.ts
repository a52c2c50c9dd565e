/** Keeps a `--backup-dir` that hangs from holding up the member, or its stop. */

import type { Timer } from "../env.js";
import type { Member } from "../member/member.js";

interface Backups {
  start(): void;
  stop(): Promise<void>;
}

/** A call of the file system cannot be cancelled, so a stop waits no longer than this for the backup to end. */
const stopMsMax = 5000;

export function isolatedBackups(
  { clock, logger }: Pick<Member, "clock" | "logger">,
  directory: string,
  backups: Backups | undefined,
): Backups | undefined {
  if (backups === undefined) return undefined;
  let release: (() => void) | undefined;
  let starting: Promise<void> | undefined;
  const start = async (): Promise<void> => {
    try {
      release = (await import("@etcd-ts/backup")).isolateDirectory(directory);
    } catch (error) {
      logger.log("error", "failed to load the code for backups", { error: String(error) });
    }
    backups.start();
  };
  return {
    start() {
      starting = start();
    },
    async stop() {
      await starting;
      let timer: Timer | undefined;
      await new Promise<void>((resolve, reject) => {
        timer = clock.setTimer(stopMsMax, resolve);
        backups.stop().then(resolve, reject);
      }).finally(() => {
        timer?.cancel();
        release?.();
      });
    },
  };
}
