/** Takes passwords and tokens out of what is logged or printed, also where they were given in a wrong place or form. */

import { shortened } from "./printable.js";

export const hidden = "xxxxx";

/**
 * Not `initial-cluster-token` and `auth-token`: a name that is no secret, and a kind of tokens. Commands are often given
 * the keys of where they write to.
 */
const secretName = /password|secret|copy.command|(?<!cluster.|auth.)token$/i;

/** Whether the whole value of a flag or variable of this name is a secret. */
export function isSecretFlag(name: string): boolean {
  return secretName.test(name);
}

/**
 * An argument that a program complains about, as it may be repeated. `earlier` are those before it: a password that was not
 * quoted, or whose flag was misspelt or taken for the value of another, ends up as an argument of its own.
 */
export function shownArgument(argument: string, earlier: readonly string[] = []): string {
  const lastFlag = earlier.findLast((text) => text.startsWith("-")) ?? "";
  if (argument.startsWith("-")) return carriesSecret(argument) ? argument.replace(/=.*/s, `=${hidden}`) : argument;
  const previous = earlier.at(-1) ?? "";
  // `--user=root:pw gte` is a misspelt command.
  const isComplete = lastFlag === previous && /=./s.test(previous);
  return carriesSecret(lastFlag) && !isComplete ? hidden : withoutSecrets(argument);
}

/** A command line as other users of the machine may see it. A user's name without a password stays. */
export function argumentsWithoutSecrets(given: readonly string[]): readonly string[] {
  const isUserCommand = given.includes("user");
  return given.map((argument, at) => {
    const previous = given[at - 1] ?? "";
    if (carriesSecret(previous) && !previous.includes("=")) return shownFlagValue(previous, argument);
    const [, flag, value = ""] = /^(-[^=]*)=(.*)$/s.exec(argument) ?? [];
    if (flag !== undefined && carriesSecret(flag)) return `${flag}=${shownFlagValue(flag, value)}`;
    // As in `user add name:password`.
    if (isUserCommand && given.slice(0, at).includes("add") && !argument.startsWith("-"))
      return withoutPassword(argument);
    return withoutSecrets(argument);
  });
}

function shownFlagValue(flag: string, value: string): string {
  return isSecretFlag(flag) ? hidden : withoutPassword(value);
}

function withoutPassword(user: string): string {
  return user.replace(/:.*/s, `:${hidden}`);
}

function carriesSecret(argument: string): boolean {
  const [, name = ""] = /^-+([^=]*)/.exec(argument) ?? [];
  return isSecretFlag(name) || /(?:^|[-_])user$/.test(name);
}

/** The second form is a password with a slash or a space in it; digits behind the colon would be a port. */
const userInfo = /:\/\/(?:[^\s/]*@|[^\s/@:[]*:(?!\d*(?:[/,:"'\s]|$))(?:(?!:\/\/)[^\n"])*@)/g;
const bareUserInfo = /(?<=^|[\s"',=])[\w.-]{1,256}:[^\s/@"',]{1,256}@(?=[\w[])/g;
const assignment = /((?:password|secret|jwt.token|discovery.token|[?&][\w-]{0,32}(?:token|signature))=)[^\s"&]+/gi;

/**
 * Returns a setting, or an error about one, without the user information of its URLs and without the values in the likes of
 * `password=value`. It is too slow for the text of a server's clients.
 */
export function withoutSecrets(text: string): string {
  const bare = text.includes("@") ? text.replace(userInfo, `://${hidden}@`).replace(bareUserInfo, `${hidden}@`) : text;
  return bare.replace(assignment, `$1${hidden}`);
}

/** Returns the parts of a setting that `withoutSecrets` would change. */
export function secretsIn(text: string): readonly string[] {
  return [userInfo, bareUserInfo, assignment].flatMap((pattern) => text.match(pattern) ?? []);
}

/** Returns a member's URL, which a client may have chosen, shortened and without its user information. */
export function shownUrl(url: string): string {
  return shortened(url.replace(/^(\w+:\/\/)[^/]*@/, `$1${hidden}@`));
}
