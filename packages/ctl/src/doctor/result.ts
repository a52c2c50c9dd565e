import type { Step } from "@etcd-ts/api";

/** `unknown`: the check could not be made, which does not count as a problem. */
export type Severity = "ok" | "unknown" | "warning" | "critical";

export interface CheckResult {
  readonly check: string;
  readonly severity: Severity;
  readonly message: string;
  readonly steps: readonly Step[];
}

export function result(check: string, severity: Severity, message: string, ...steps: readonly Step[]): CheckResult {
  return { check, severity, message, steps };
}
