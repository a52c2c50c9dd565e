/** `--initial-root-password-file` turns authentication on before the member serves its first client. */

import { isEtcdError, sizeUtf8 } from "@etcd-ts/api";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import { decodeTextFile } from "../config/text-file.js";
import type { Env } from "../env.js";
import type { Member } from "../member/member.js";
import { trustedOwnClient } from "../rpc/trusted-own-client.js";

/** bcrypt takes no more. */
const passwordBytesMax = 72;
const retryMs = 500;

/** Resolves with undefined without the flag. One line break at the end of the file is not part of the password. */
export async function readRootPassword({ disk }: Pick<Env, "disk">, config: MemberConfig): Promise<string | undefined> {
  const path = config.initialRootPasswordFile;
  if (!path) return undefined;
  const refuse = (why: string): never => {
    throw new BootstrapError(`cannot use --initial-root-password-file ${path}: ${why}`);
  };
  const bytes =
    (await disk.readFile(path).catch((error: Error) => refuse(error.message))) ?? refuse("it does not exist");
  const password = decodeTextFile(bytes, refuse).replace(/\r?\n$/, "");
  const size = sizeUtf8(password);
  return size > 0 && size <= passwordBytesMax
    ? password
    : refuse(`the password must have 1 to ${passwordBytesMax} bytes`);
}

/**
 * Resolves when authentication is on, or when the member has ended. Members may do this at the same time, and each may
 * be interrupted, so every step can be repeated.
 */
export async function enableAuthentication(
  member: Member,
  config: MemberConfig,
  password: string,
  hasEnded: () => boolean,
): Promise<void> {
  const { auth } = trustedOwnClient(member, config);
  const timed = { timeoutMs: member.requestTimeoutMs };
  while (!member.auth.isEnabled && !hasEnded()) {
    try {
      await auth.userAdd("root", password, timed).catch(async (error: unknown) => {
        if (!isEtcdError(error) || error.reason !== "userAlreadyExist") throw error;
        if (!member.auth.isEnabled) await auth.userChangePassword("root", password, timed);
      });
      await auth.userGrantRole("root", "root", timed);
      await auth.enable(timed);
      member.logger.log("info", "turned authentication on with the password of --initial-root-password-file");
    } catch (error) {
      member.logger.log("warn", "failed to turn authentication on; trying again", { error: String(error) });
      await new Promise<void>((resolve) => member.clock.setTimer(retryMs, resolve));
    }
  }
}
