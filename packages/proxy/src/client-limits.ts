/** The proxies hold their clients to the limits of a member, and log and count them alike. */

import type { GrpcServerOptions } from "@etcd-ts/grpc";
import {
  ClientPressure,
  connectionsMax,
  createPressureMetrics,
  type Logger,
  memoryBytes,
  nodeClock,
  type PressureMetrics,
  processFacts,
} from "@etcd-ts/server/internal";

export interface ClientLimits {
  readonly pressure: ClientPressure;
  readonly metrics: PressureMetrics;
  /** What the process's file and memory limits allow. */
  readonly connectionsMax: number;
  readonly serverOptions: Partial<GrpcServerOptions>;
}

export function createClientLimits(logger: Logger): ClientLimits {
  const metrics = createPressureMetrics();
  const pressure = new ClientPressure({ clock: nodeClock, logger }, metrics, memoryBytes());
  const most = connectionsMax({ fileLimit: processFacts.fileDescriptorLimit, memoryBytes: memoryBytes() });
  return { pressure, metrics, connectionsMax: most, serverOptions: { ...pressure.observers, connectionsMax: most } };
}
