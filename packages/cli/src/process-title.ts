/** Takes passwords and tokens out of the command line that `ps` shows to every user of the machine. */

import { argumentsWithoutSecrets } from "./secrets.js";

/** A command line without secrets stays as it is. Setting the title overwrites all of it, and leaves `process.argv` alone. */
export function hideSecretArguments(program: string): void {
  const given = process.argv.slice(2);
  const shown = argumentsWithoutSecrets(given);
  if (shown.some((argument, at) => argument !== given[at])) process.title = [program, ...shown].join(" ");
}
