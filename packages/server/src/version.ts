/** The version this server reports and speaks. Source: etcd api/version/version.go at 3.7.5. */

export const serverVersion = "3.7.5";
/** The cluster version until a leader has learned the versions of all members. Peers are told it as the minimum. */
export const minClusterVersion = "3.0.0";
/** The oldest line that may share a cluster with this one. Its data have the same schema. */
export const previousLine = "3.6.0";

/** `X.Y.0` of a version `X.Y.Z`. */
export function clusterVersionOf(version: string): string {
  const [major = "0", minor = "0"] = version.split(".");
  return `${major}.${minor}.0`;
}

/** Whether version `a` belongs to an older line `X.Y` than `b`. */
export function isOlderLine(a: string, b: string): boolean {
  const [aMajor, aMinor] = lineOf(a);
  const [bMajor, bMinor] = lineOf(b);
  return aMajor < bMajor || (aMajor === bMajor && aMinor < bMinor);
}

/** Whether a peer that reports this version may not share a cluster with this server. An unreadable version proves nothing. */
export function isUnsupportedPeer(version: string): boolean {
  return /^\d+\.\d+\./.test(version) && isOlderLine(version, previousLine);
}

function lineOf(version: string): readonly [major: number, minor: number] {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return [major, minor];
}
