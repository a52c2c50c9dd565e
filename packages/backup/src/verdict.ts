/**
 * Each decision about a history has three steps. One function reads the store or the member into a record of facts. A pure
 * function named `judge…` turns the facts into a verdict. The caller acts on the verdict.
 *
 * docs/internals/backup-choice.md has a table for each `judge…` function, with one row for each `return`. It also
 * defines the words of these files, such as record, origin, newcomer, set aside and in line.
 */

export interface Verdict<Kind extends string> {
  readonly kind: Kind;
  readonly reason: string;
}

export function verdict<Kind extends string>(kind: Kind, reason: string): Verdict<Kind> {
  return { kind, reason };
}
