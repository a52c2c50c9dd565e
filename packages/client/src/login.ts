/** Turns the option `credentials` into the token of a client's calls. */

import { isEtcdError } from "@etcd-ts/api";
import { AuthClient } from "./auth.js";
import type { Caller, CallerOptions, Credentials } from "./caller.js";
import { is, type Rule } from "./options.js";

type CredentialsSource = () => Credentials | Promise<Credentials>;

const shapes = "{ username, password } or { token }, with strings";
/** All calls wait for one login, so a function that never settles must not hold it for good. */
const sourceTimeoutMs = 30_000;
/** How long a changed password may take to reach the function. Kubernetes needs a minute or two to update a mounted Secret. */
const lateCredentialsMsMax = 300_000;

const lateRefusals: WeakSet<object> = new WeakSet();

/** Whether a login was refused that has worked before, and the function in `credentials` may soon return the new password. */
export function isPasswordLate(error: unknown): boolean {
  return lateRefusals.has(error as object);
}

export const credentialsRule: Rule = {
  expected: `${shapes}, or a function that returns either`,
  accepts: (value) => typeof value === "function" || areCredentials(value),
};

export function loginOptions(
  given: Credentials | CredentialsSource | undefined,
): Pick<CallerOptions, "token" | "authenticate"> {
  if (typeof given === "function") return { token: undefined, authenticate: loginFrom(given) };
  if (given === undefined || "token" in given) return { token: given?.token, authenticate: undefined };
  const { username, password } = given;
  return { token: undefined, authenticate: (caller) => tokenFor({ username, password }, caller) };
}

function loginFrom(source: CredentialsSource): (caller: Caller) => Promise<string | undefined> {
  let hasWorked = false;
  let refusedSinceMs: number | undefined;
  return async (caller) => {
    try {
      const token = await tokenFor(await currentCredentials(source, caller), caller);
      [hasWorked, refusedSinceMs] = [true, undefined];
      return token;
    } catch (error) {
      if (hasWorked && isEtcdError(error) && error.reason === "authFailed") {
        refusedSinceMs ??= caller.clock.now();
        if (caller.clock.now() - refusedSinceMs < lateCredentialsMsMax) lateRefusals.add(error);
      }
      throw error;
    }
  };
}

async function currentCredentials(source: CredentialsSource, caller: Caller): Promise<Credentials> {
  const settled = new AbortController();
  const timeout = caller.sleep(sourceTimeoutMs, settled.signal).then(() => {
    throw new Error(`the function in "credentials" has not returned within ${sourceTimeoutMs / 1000} s`);
  });
  try {
    const credentials = await Promise.race([(async () => source())(), timeout]);
    if (!areCredentials(credentials)) throw new TypeError(`the function in "credentials" must return ${shapes}`);
    return credentials;
  } finally {
    settled.abort();
  }
}

async function tokenFor(credentials: Credentials, caller: Caller): Promise<string | undefined> {
  if ("token" in credentials) return credentials.token;
  try {
    return (await new AuthClient(caller).authenticate(credentials.username, credentials.password)).token;
  } catch (error) {
    // Credentials are harmless while authentication is off.
    if (isEtcdError(error) && error.reason === "authNotEnabled") return undefined;
    throw error;
  }
}

function areCredentials(value: unknown): boolean {
  // Variables that are not set give undefined, which works where authentication is off.
  const has = (name: string): boolean => name in Object(value) && is.string.accepts(Object(value)[name] ?? "");
  return has("token") || (has("username") && has("password"));
}
