/**
 * Each decision about a history has three steps. `readStanding` or `survey` reads the store into a record of facts. A pure
 * function named `judge…` turns that record, and whatever else its caller had to read, into a verdict. The caller acts on it.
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
