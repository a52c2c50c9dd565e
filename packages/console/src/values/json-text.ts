/**
 * JSON as text, laid out anew without being read into numbers: an id of 64 bits must come out as it went in, which
 * `JSON.parse` does not grant.
 */

import { jsonTokens } from "@etcd-ts/ctl/transfer";

export { compactJson } from "@etcd-ts/ctl/transfer";

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Of valid JSON: a line for each member, two spaces a level. */
export function formatJson(text: string): string {
  const found = jsonTokens(text);
  let level = 0;
  let result = "";
  const newLine = (): string => `\n${"  ".repeat(level)}`;
  for (const [at, token] of found.entries()) {
    const isEmpty = /^[[{]$/.test(found[at - 1] ?? "") && /^[\]}]$/.test(token);
    if (/^[\]}]$/.test(token)) {
      level--;
      if (!isEmpty) result += newLine();
    }
    result += token === ":" ? ": " : token;
    if (/^[[{]$/.test(token)) {
      level++;
      if (!/^[\]}]$/.test(found[at + 1] ?? "")) result += newLine();
    } else if (token === ",") result += newLine();
  }
  return result;
}
