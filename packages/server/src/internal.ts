/** Parts of the server for the repository's own tools and tests. Not promised to users. */

export { ImageFormatError, ImageReader, layOutImage, type Row, writeImage } from "@etcd-ts/bbolt";
export { isTombstoneKey, readMain, readSub } from "@etcd-ts/store/rows";
export { JwtTokens } from "./auth/jwt-tokens.js";
export { Passwords } from "./auth/passwords.js";
export { SimpleTokens } from "./auth/simple-tokens.js";
export type { MemberLimits } from "./bootstrap/bootstrap.js";
export { liveDirectory } from "./bootstrap/find-database.js";
export { convertToGo } from "./bootstrap/go-directory.js";
export { isImportOutdated } from "./bootstrap/outdated-import.js";
export { publishAttributes } from "./bootstrap/publisher.js";
export { tryLockForReading } from "./bootstrap/reading-lock.js";
export { RecoveryService } from "./bootstrap/recovery-service.js";
export { writeRestoredHistory } from "./bootstrap/restored-history.js";
export {
  checkStoppedMember,
  EmptyDatabaseError,
  type OfflineEnv,
  withStoppedMember,
} from "./bootstrap/stopped-member.js";
export { probeTimeoutMs, redacted, shared } from "./cluster-report/report.js";
export { BootstrapError } from "./config/bootstrap-error.js";
export { readConfigFile } from "./config/config-file.js";
export { flagNames, flagTable } from "./config/flags.js";
export { configFromFlags, loadConfig } from "./config/load-config.js";
export type { MemberConfig, TlsFiles, TlsVersion } from "./config/member-config.js";
export { parseUrlList } from "./config/member-url.js";
export { decodeTextFile } from "./config/text-file.js";
export {
  type Batch,
  checksumsTable,
  type Database,
  type DatabaseRowVisitor,
  type DatabaseSize,
  type PinnedDatabase,
  storedTableNames,
  tableNames,
} from "./database.js";
export type { AssembledMember } from "./embed/assembly.js";
export type { startMember } from "./embed/embed.js";
export { type EnteredMember, enterCluster } from "./embed/enter-cluster.js";
export type {
  Bcrypt,
  Clock,
  Digest,
  Encode,
  Listener,
  Network,
  PeerStream,
  PostRequest,
  PostResponse,
  Random,
  ServedBody,
  ServedRequest,
  StreamRequest,
  Timer,
} from "./env.js";
export { type Disk, DiskError, type DiskFile, type DiskLock, type Env, type Logger, type OpenMode } from "./env.js";
export { withAccess } from "./http/access.js";
export { compressed } from "./http/compression.js";
export { createConsole, reportHandler } from "./http/console.js";
export { createGateway } from "./http/gateway.js";
export { guarding, type MemberExchange, type MemberHandler } from "./http/guarded-exchange.js";
export { hostRule } from "./http/hosts.js";
export { type HttpResponse, plainError, respondToGet } from "./http/response.js";
export { createRouter } from "./http/router.js";
export type { Member } from "./member/member.js";
export type { RequestContext } from "./member/request-context.js";
export type { RequestPorts } from "./member/request-ports.js";
export { Requests } from "./member/requests.js";
export { families } from "./metrics/families.js";
export { MemberMetrics } from "./metrics/member-metrics.js";
export { ReadTimes } from "./metrics/read-times.js";
export { AppendStreamDecoder, MessageStreamDecoder, StreamFormatError } from "./peers/stream-codec.js";
export { nodeClock } from "./platform/clock.js";
export { readConsoleFile } from "./platform/console-files.js";
export { nodeDigest } from "./platform/encoding/digest.js";
export { nodeGzip } from "./platform/encoding/gzip.js";
export { createNodeEnv, damagePorts } from "./platform/env.js";
export { openLmdbDatabase } from "./platform/lmdb/lmdb-database.js";
export { endBySignal, flushLogs, killIfLogBlocksExit } from "./platform/log/exit.js";
export { createNodeLogger } from "./platform/log/logger.js";
export { printText } from "./platform/log/writers.js";
export { memoryBytes } from "./platform/memory/host.js";
export { nodeDns } from "./platform/network/dns.js";
export { processFacts } from "./platform/process/process-facts.js";
export { registerProcessMetrics } from "./platform/process/process-metrics.js";
export { notifyReady } from "./platform/process/service-manager.js";
export type { IssuedCertificate, KeyPair } from "./platform/security/issue-certificate.js";
export { type CertificateIssuer, loadCertificateIssuer } from "./platform/security/load-issuer.js";
export { selfSignedFiles } from "./platform/security/self-signed.js";
export { serverTls, type TlsVersions, tlsGuard } from "./platform/security/tls.js";
export { forgottenStatus } from "./retries/results.js";
export { connectionsMax } from "./rpc/client-capacity.js";
export { ClientPressure, createPressureMetrics, type PressureMetrics } from "./rpc/client-pressure.js";
export type { ResponseBudget } from "./rpc/context.js";
export { HealthService } from "./rpc/health.js";
export { otherEndpointsHeader } from "./rpc/isolated-replica.js";
export { reflectionServices } from "./rpc/reflection.js";
export { memberServices } from "./rpc/services.js";
export { internalError, malformed } from "./rpc/status.js";
export { objectionToDamage } from "./salvage/acceptance.js";
export type { SalvageFinding } from "./salvage/findings.js";
export { salvage } from "./salvage/salvage.js";
export { FairQueue } from "./scheduler/fair-queue.js";
export { Overload } from "./scheduler/overload.js";
export { Scheduler } from "./scheduler/scheduler.js";
export { WriteQueue } from "./scheduler/write-queue.js";
export { BatchWriter, forEachOperation } from "./storage/backend/batch.js";
export { BufferedBackend } from "./storage/backend/buffered-backend.js";
export { currentDatabase, nextDatabase, removeStrays, switchDatabase } from "./storage/backend/directory.js";
export { LiveDatabase } from "./storage/backend/live-database.js";
export { openBlocks } from "./storage/blocks/block-database.js";
export type { Prefetcher } from "./storage/blocks/block-fetcher.js";
export { checkpointDirectory } from "./storage/checkpoint/checkpoint-files.js";
export { isDamage } from "./storage/checksums/damage.js";
export { openFormat1 } from "./storage/checksums/format-1.js";
export { acceptRecordedDamage, recordedDamage } from "./storage/data-record.js";
export { MemoryDatabase } from "./storage/memory/memory-database.js";
export { MemoryTables } from "./storage/memory/memory-tables.js";
export { DatabaseImage } from "./storage/snapshot/database-image.js";
export { Defragmentation } from "./storage/snapshot/defragmentation.js";
export { openConverted } from "./storage/snapshot/format-conversion.js";
export { bucketNamesOf, eachRow, imageHashKv, imageStatus } from "./storage/snapshot/image-status.js";
export { checkUnused } from "./storage/snapshot/import-go-database.js";
export { importImage, openImage } from "./storage/snapshot/import-image.js";
export { restoreSnapshot } from "./storage/snapshot/restore-snapshot.js";
export { saveImage } from "./storage/snapshot/save-image.js";
export { WalError } from "./storage/wal/errors.js";
export { findLatestMark, listSegments, readLog, readSegment, segmentsFrom } from "./storage/wal/log-reader.js";
export { readEntry, readHardState } from "./storage/wal/messages.js";
export { RecordType } from "./storage/wal/record.js";
export { Replay } from "./storage/wal/replay.js";
export { Wal, type WalEnv } from "./storage/wal/wal.js";
export { cipherSuiteFault } from "./tls/cipher-suites.js";
export { httpLoginUnit } from "./tls/http-logins.js";
export { revokedSerials } from "./tls/revocation-list.js";
export { isOlderLine, previousLine, serverVersion } from "./version.js";
