/** The identity of this build of etcd-ts. Peers, clients and data files see only the version of etcd that it follows. */

export interface Build {
  readonly version: string;
  /** Twelve hexadecimal digits, followed by `-dirty` if tracked files had uncommitted changes; or `unknown`. */
  readonly commit: string;
}

/** `npm run release` sets the version here, and `npm run build` sets the commit in the compiled file. */
export const build: Build = { version: "2.0.0", commit: "unknown" };

/** For example `1.0.0 (4566ca23d1f0)`. */
export function formatBuild({ version, commit }: Build): string {
  return `${version} (${commit})`;
}
