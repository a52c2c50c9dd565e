import { expect, test } from "vitest";
import { createPeerMetrics } from "../metrics/member-metrics.js";
import { PeerStatus } from "./peer-status.js";

test("a peer of 3.5 is reported once, and no other peer is", () => {
  const lines = [];
  const logger = { log: (level, _message, fields) => lines.push([level, fields["peer-version"]]) };
  const status = new PeerStatus({ now: () => 0 }, logger, 2n, createPeerMetrics());
  for (const version of [undefined, "unknown", "3.5.21", "3.5.21", "3.6.0", "3.10.0"]) {
    status.introduced({ "x-server-version": version });
  }
  expect(lines).toEqual([["error", "3.5.21"]]);
  expect(status.metrics.serverVersion).toBe("3.10.0");
});
