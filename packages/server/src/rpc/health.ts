/**
 * grpc.health.v1: the service "" is serving while the member accepts calls. Source: grpc/grpc doc/health-checking.md.
 */

import { health } from "@etcd-ts/api";
import { type ServerCall, StatusCode } from "@etcd-ts/grpc";
import { decodeRequest, type Handlers, sendWith, unary } from "./method.js";

/** Source: grpc.health.v1.HealthCheckResponse.ServingStatus. */
const serving = 1 as const;
const notServing = 2 as const;
const serviceUnknown = 3 as const;

export class HealthService {
  #serving = true;
  #isRefusing = false;
  readonly #watchers = new Set<ServerCall>();

  /** Tells all who watch, when it changes. */
  setServing(isServing: boolean): void {
    const before = this.#status("");
    this.#serving = isServing;
    this.#reportChange(before);
  }

  /** A member that refuses ordinary requests, as a learner or in quarantine, is not serving either. */
  setRefusing(isRefusing: boolean): void {
    const before = this.#status("");
    this.#isRefusing = isRefusing;
    this.#reportChange(before);
  }

  #reportChange(before: number): void {
    const status = this.#status("");
    if (status !== before) for (const call of this.#watchers) sendWith(call, health.watch.response, { status });
  }

  #status(service: string): 1 | 2 | 3 {
    if (service !== "") return serviceUnknown;
    return this.#serving && !this.#isRefusing ? serving : notServing;
  }

  handlers(): Handlers {
    return new Map([
      unary(health.check, ({ call }, { service }, respond) => {
        if (service !== "") return call.end({ code: StatusCode.notFound, message: "unknown service" });
        respond({ status: this.#status(service) });
      }),
      unary(health.list, (_context, _request, respond) => {
        respond({ statuses: [{ key: "", value: { status: this.#status("") } }] });
      }),
      [
        health.watch.path,
        {
          kind: "request",
          handle: ({ call }, bytes) => {
            const request = decodeRequest(call, health.watch.request, bytes);
            if (request === undefined) return;
            sendWith(call, health.watch.response, { status: this.#status(request.service) });
            if (request.service !== "") return;
            this.#watchers.add(call);
            call.onCancel(() => this.#watchers.delete(call));
          },
        },
      ],
    ]);
  }
}
