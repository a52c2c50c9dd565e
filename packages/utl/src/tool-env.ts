import type { createNodeEnv, damagePorts } from "@etcd-ts/server/internal";

/** The world of the commands. */
export interface ToolEnv extends ReturnType<typeof createNodeEnv>, Readonly<typeof damagePorts> {
  /** Calls `use` with a new directory, which is removed afterwards: in the first of `parents` that is writable, or in TMPDIR. */
  withScratch<Result>(parents: readonly string[], use: (directory: string) => Promise<Result>): Promise<Result>;
  /** Calls `use` with `path`, or for `-` or a pipe with a copy of the snapshot in it, made as by `withScratch`. */
  withSeekable<Result>(
    path: string,
    parents: readonly string[],
    use: (file: string) => Promise<Result>,
  ): Promise<Result>;
  /** Whether `path`, which need not exist, is `directory` or lies below it, by whatever links. */
  isInside(path: string, directory: string): boolean;
  /** Whether a process is seen to hold an exclusive flock(2) on the file. */
  hasFlock(path: string): boolean;
}

export function parentOf(path: string): string {
  return /^(.*\/)[^/]+\/*$/.exec(path)?.[1] ?? ".";
}
