/** Client of etcd for Node programs. */

export { EtcdError, isEtcdError, type Outcome, type Reason } from "@etcd-ts/api";
export type { KeyValue } from "@etcd-ts/api/mvccpb";
export { AuthClient } from "./auth.js";
export type { Wait } from "./bounds.js";
export type { CallOptions, Credentials, WithHeader } from "./caller.js";
export { EtcdClient, type EtcdClientOptions, type TransportClientOptions } from "./client.js";
export { ClusterClient } from "./cluster.js";
export { Election, type LeaderState, type Leadership } from "./concurrency/election.js";
export { ConcurrencyError, type ConcurrencyReason, isConcurrencyError } from "./concurrency/errors.js";
export { Mutex } from "./concurrency/mutex.js";
export { type LeaseHolder, Session } from "./concurrency/session.js";
export { type Isolation, type StmOptions, stm, type Transaction } from "./concurrency/stm.js";
export { CompactedError, isCompactedError, UnreachableError } from "./errors.js";
export type { Announcement, AnnounceOptions } from "./etcd/announcement.js";
export { bytes, type Codec, InvalidValueError, json, text } from "./etcd/codec.js";
export type { Counter, CounterOptions, IncrementOptions } from "./etcd/counter.js";
export { InvalidCursorError } from "./etcd/cursor.js";
export type { Change, Entry, ListedKey } from "./etcd/entries.js";
export { connect, Etcd } from "./etcd/etcd.js";
export type { ExpiryOptions } from "./etcd/expiry.js";
export type { FollowedState } from "./etcd/follow.js";
export type { Held, HeldLeadership, HoldOptions, LeadOptions, LockOptions } from "./etcd/held.js";
export type { DeadLetter, EnqueueOptions, JobCounts, JobQueue } from "./etcd/jobs/job-queue.js";
export type { Job, Worker, WorkOptions } from "./etcd/jobs/worker.js";
export {
  type FollowOptions,
  Keyspace,
  type KeyspaceCompares,
  type KeyspaceOps,
  type KeyspaceOptions,
} from "./etcd/keyspace.js";
export type { Lease } from "./etcd/lease.js";
export type { KeyspacePageOptions, ListOptions, Page, PrefixOptions } from "./etcd/listing.js";
export type { ReleaseOptions } from "./etcd/release.js";
export type { View } from "./etcd/view.js";
export type { WriteOptions } from "./fence.js";
export { HistoryChangedError } from "./history-check.js";
export { KeepAlive, type KeepAliveOptions } from "./keep-alive.js";
export { type Bytes, type RangeOptions, toBytes, toText } from "./keys.js";
export { KvClient, type PageOptions, type ReadOptions, type TxnOptions } from "./kv.js";
export { LeaseClient } from "./lease.js";
export type { Loop } from "./leavable.js";
export { type EndpointOptions, MaintenanceClient } from "./maintenance.js";
export { Namespace } from "./namespace.js";
export {
  type Compare,
  type CompareOperator,
  compare,
  type DeleteOptions,
  type GetOptions,
  type Op,
  op,
  type PutOptions,
  type SortOrder,
  type SortTarget,
  type Txn,
} from "./ops.js";
export { type Quota, QuotaClient, type QuotaRule } from "./quota.js";
export { SocketTransport, type SocketTransportOptions, type TlsOptions } from "./socket-transport.js";
export type { ConnectionStatus, StatusListener } from "./status.js";
export type { TracedCall } from "./tracing.js";
export {
  type CallReceiver,
  type CancelSignal,
  type ClientClock,
  type Connection,
  type ConnectionCall,
  type ConnectionCallOptions,
  nodeClock,
  singleConnection,
  type Timer,
  type Transport,
} from "./transport.js";
export type { WatchOptions } from "./watch.js";
export { Watcher, type WatchResponse } from "./watcher.js";
