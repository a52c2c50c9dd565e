/**
 * Tells systemd that the member is ready, as a unit with `Type=notify` waits to hear. The message goes over a kind of
 * socket that Node.js does not have: through a native module, or else through systemd's own program, whose message
 * counts where the unit has `NotifyAccess=all`. Source: sd_notify(3), systemd-notify(1).
 */

import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Logger } from "../../env.js";

const advice = 'without it the unit needs "Type=exec" instead of "Type=notify"';
const programTimeoutMs = 10_000;

/** `socketPath`: of `NOTIFY_SOCKET`. What fails is logged: the member serves all the same. */
export async function notifyReady(socketPath: string, logger: Logger): Promise<void> {
  try {
    await sendReady(socketPath);
  } catch (error) {
    const options = { env: { ...process.env, NOTIFY_SOCKET: socketPath }, timeout: programTimeoutMs };
    await promisify(execFile)("systemd-notify", ["--ready"], options).catch(() => {
      const reason = error instanceof Error ? error.message : String(error);
      logger.log("warn", "failed to notify systemd for readiness", { error: reason, advice });
    });
  }
}

async function sendReady(socketPath: string): Promise<void> {
  if (!socketPath.startsWith("/")) throw new Error("the socket has no path");
  const { DgramSocket } = await import("node-unix-socket");
  const socket = new DgramSocket();
  const message = Buffer.from("READY=1");
  await new Promise<void>((resolve, reject) => {
    const sent = (error?: Error | null): void => (error ? reject(error) : resolve());
    socket.on("error", reject);
    socket.sendTo(message, 0, message.length, socketPath, sent);
  }).finally(() => socket.close());
}
