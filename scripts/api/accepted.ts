/** Differences from a release that cannot be served both ways. docs/operations/upgrading-from-older.md explains each. */
export const acceptedBreaks: readonly string[] = [
  // Security fixes.
  "default etcd --cors '*': is gone",
  "default etcd --host-whitelist '*': is gone",
  // The releases give one name two meanings.
  "metric etcd_ts_event_loop_delay_seconds gauge: is gone",
  "CallObserver.received(sizeBytes): is no longer number",
  "CallObserver.received(sizeBytes): no longer takes number",
  "CallObserver.received: needs 2 arguments, needed 1",
  "Io.execute()<0>: may now be undefined",
  // The rest concerns the compiler only: programs run as they did.
  "Io.execute()<0>: may now be number",
  "Io.execute()<0>: may now be string",
  "AuthPort.refuseDeleteRange: is gone",
  "AuthPort.refuseLeaseRevoke: is gone",
  "AuthPort.refusePut(leases).keysOf: is gone",
  "AuthPort.refusePut(leases).lease: is now required",
  "AuthPort.refusePut(leases).prevKv: is now required",
  "AuthPort.refusePut(request): no longer takes PutRequest",
  "AuthPort.refusePut: needs 4 arguments, needed 3",
  "AuthPort.refuseRange(request): no longer takes RangeRequest",
  "AuthPort.refuseRange: needs 3 arguments, needed 2",
  "AuthPort.refuseTxn: is gone",
  "HttpExchange.abort: is now required",
  "ServerCall.arrivedMs: is now required",
  "ServedRequest.openBody(silenceMsMax): may now be undefined",
  "Env.fault: is now optional",
  "MemberSettings.mayHoldUpPeers: is now optional",
  "Election.observe(): is no longer AsyncGenerator",
  "KvClient.pages(): is no longer AsyncGenerator",
  "KvClient.stream(): is no longer AsyncGenerator",
  "Watcher.events(): is no longer AsyncGenerator",
];
