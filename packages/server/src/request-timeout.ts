/** The request timeout, which follows from the election timeout. Source: etcd config.go ReqTimeout. */

/** Returns how many milliseconds a request may take. */
export function requestTimeoutMs({ electionMs }: { readonly electionMs: number }): number {
  return 5000 + 2 * electionMs;
}
