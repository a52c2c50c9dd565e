/** Counts and logs the requests that break one quota rule, and words their refusal. */

import { StatusCode } from "@etcd-ts/grpc";
import type { Clock, Logger } from "../env.js";
import type { PlainStatus } from "../refusal.js";

const logIntervalMs = 60_000;

export class Violations {
  count = 0;
  last = "";
  readonly #name: string;
  readonly #isReportOnly: boolean;
  readonly #ports: { readonly clock: Clock; readonly logger: Logger };
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(name: string, isReportOnly: boolean, ports: { readonly clock: Clock; readonly logger: Logger }) {
    this.#name = name;
    this.#isReportOnly = isReportOnly;
    this.#ports = ports;
  }

  /** Returns the refusal, or undefined in report-only mode. */
  add(detail: string): PlainStatus | undefined {
    this.count++;
    this.last = detail;
    const nowMs = this.#ports.clock.now();
    if (nowMs - this.#loggedMs >= logIntervalMs) {
      this.#loggedMs = nowMs;
      const message = this.#isReportOnly ? "a quota would have refused a request" : "a quota refused a request";
      this.#ports.logger.log("warn", message, { quota: this.#name, detail, violations: this.count });
    }
    if (this.#isReportOnly) return undefined;
    return { code: StatusCode.resourceExhausted, message: `etcdserver: quota "${this.#name}" exceeded: ${detail}` };
  }
}
