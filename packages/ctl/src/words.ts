/** A line split into words as a shell would, for the commands that read commands. Source: etcdctl's `Argify`. */

import { ExitCode, ExitError, textOf, unquote } from "@etcd-ts/cli";

/**
 * The source of a pattern for a literal in double quotes, which ends at the first quote behind an even number of
 * backslashes. A repeated alternative would need stack for each character, and overflow for a value of megabytes.
 */
export const quotedWord: string = String.raw`"[\s\S]*?(?<!\\)(?:\\\\)*"`;

/** As in Go, only ASCII white space separates words. */
const pattern = new RegExp(String.raw`${quotedWord}|'[^']*'|[^'"\t\n\f\r ][^\t\n\f\r ]*`, "g");

/** Quoted words lose their quotes; within double quotes a backslash escapes, as in Go. Throws ExitError. */
export function splitWords(line: string): string[] {
  return Array.from(line.matchAll(pattern), ([word]) => {
    if (word.startsWith("'")) return word.slice(1, -1);
    return word.startsWith('"') ? unquoted(word) : word;
  });
}

function unquoted(word: string): string {
  try {
    return unquote(word);
  } catch (error) {
    throw new ExitError(ExitCode.invalidInput, textOf(error));
  }
}
