/**
 * The border of etcd as data: error table, services, limits, key ranges, checksums and the protobuf and JSON codecs.
 * Messages are in a module for each proto package, e.g. `@etcd-ts/api/etcdserverpb`.
 */

export { assert } from "./assert.js";
export { type Base64Writer, decodeBase64, encodeBase64, writeBase64 } from "./base64.js";
export { brand } from "./brand.js";
export { bytesFromLatin1, compareBytes, concatBytes, equalBytes, latin1FromBytes, writeLatin1 } from "./bytes.js";
export { combineCrc32c, crc32c } from "./crc32c.js";
export { DecodeError, isDecodeError } from "./decode-error.js";
export { decodeForLog, type LoggableRequest } from "./decode-for-log.js";
export type { FieldDescriptor } from "./descriptor.js";
export {
  type Alarm,
  type AutoMembershipView,
  advertisedUrlsMax,
  alarmsIn,
  type BackupView,
  type ClusterMember,
  type ClusterReport,
  type ClusterState,
  type JoinMismatch,
  type LastHour,
  type LogView,
  type MembershipStep,
  type MembershipStepKind,
  type MemberView,
  nameOf,
  type PortTrust,
  type PreferenceView,
  type Probe,
  type RepairState,
  type ReplicaView,
  type ReportedMember,
  type Rival,
  type SecurityView,
  type SetSummary,
  type Settings,
  uptimeOf,
  viewsIn,
} from "./diagnosis/cluster-state.js";
export {
  type AbsenceCode,
  absenceHeader,
  absenceOf,
  heldAtStart,
  isCertificateRefused,
  isWaiting,
  peerUrlTaken,
  waitingOnOldLog,
  waitingToJoin,
  waitsToJoin,
} from "./diagnosis/codes.js";
export { damageAdvice, repairFirst, salvageWords } from "./diagnosis/damage-advice.js";
export { knownPeersIn, resourcesIn, samples, viewIn } from "./diagnosis/exposed-view.js";
export {
  type Finding,
  findingsIn,
  isCurrent,
  isSevere,
  quorumOf,
  replicaLagSecondsMax,
  syncSecondsMax,
} from "./diagnosis/findings.js";
export { formatDate, formatId, formatMoment } from "./diagnosis/format.js";
export { excludes, formerLearners, isCutOff, withoutFormerLearners } from "./diagnosis/histories.js";
export { isLoopbackUrl } from "./diagnosis/loopback.js";
export { isOftenPaused, pairsIn, watchedIn } from "./diagnosis/progress.js";
export {
  type LinkView,
  type OverloadKind,
  type Position,
  ProgressLog,
  type ProgressView,
  pauseMsMin,
  progressPath,
  progressWindowMs,
  type Strangers,
  type Work,
} from "./diagnosis/progress-view.js";
export {
  type RecoveryRecord,
  type RecoveryRequest,
  type RecoveryResponse,
  type RecoverySurvey,
  type RemovedMember,
  recoveryHeader,
  recoveryPath,
} from "./diagnosis/recovery-messages.js";
export {
  chooseSource,
  isNamedBy,
  labelOf,
  leaderlessTimeoutsMin,
  lostFlag,
  planRecovery,
  type RecoveryFacts,
  type RecoveryPlan,
  type RecoveryRefusal,
} from "./diagnosis/recovery-plan.js";
export { admissionSteps, hasRemedy, leftoverAlarmSteps, remedyFor } from "./diagnosis/remedies.js";
export {
  type Amounts,
  certificateUse,
  groupOf,
  type Resource,
  type ResourceUse,
  resourceStates,
  resourceTable,
  resourceUse,
  type ValidityPeriod,
} from "./diagnosis/resource-table.js";
export { type ResourceFigures, resourceWords } from "./diagnosis/resource-words.js";
export {
  byUrgency,
  describeUse,
  describeValidity,
  type MemberUse,
  resourceFindings,
  usesIn,
} from "./diagnosis/resources.js";
export { sentence } from "./diagnosis/sentences.js";
export { settingsFindings, settingsOf } from "./diagnosis/settings.js";
export { shellWord } from "./diagnosis/shell.js";
export { type CommandLine, etcdctl, etcdctlFor, type RemedyContext, type Step } from "./diagnosis/steps.js";
export {
  clusterName,
  hasAutoMembership,
  highestCommit,
  isUp,
  lastLeaderOf,
  leaderOf,
  nameOfId,
} from "./diagnosis/topology.js";
export { diagnosisWords } from "./diagnosis/words.js";
export {
  EtcdError,
  errorSpecs,
  etcdError,
  isEtcdError,
  type Outcome,
  quotaOfMessage,
  type Reason,
  reasonOfMessage,
  reasons,
} from "./errors.js";
export { enumDescriptors, messageDescriptors } from "./gen/descriptors.js";
export {
  decodeRepeat,
  decodeWriteId,
  encodeRepeat,
  encodeWriteId,
  sizeRepeat,
  sizeWriteId,
  type WriteId,
} from "./gen/retrypb.js";
export { grpcCodeNames } from "./grpc-codes.js";
export {
  encodeInternalRequest,
  InternalField,
  InternalRequestSpan,
  scanInternalRequest,
  sizeInternalRequest,
} from "./internal-raft-request.js";
export { type JsonCodec, type JsonSink, toJson, writeJson } from "./json.js";
export { JsonReader } from "./json-reader.js";
export { isJsonError, JsonScanner, type JsonToken } from "./json-scanner.js";
export { JsonStream, jsonStepBytes } from "./json-stream.js";
export { keyPrefix, prefixAbove } from "./key-prefix.js";
export { isSingleKey, type Latin1Range, latin1Range, nextKey, prefixRangeEnd, zeroByte } from "./key-range.js";
export * as limits from "./limits.js";
export { messageBytes } from "./message-bytes.js";
export type { AnyMethod, MessageCodec, Method } from "./method.js";
export {
  type PrefixQuotaRule,
  type QuotaRule,
  quotaKeyPrefix,
  quotaNameError,
  quotaRuleBytesMax,
  quotaRuleError,
  quotaRulesMax,
  type UserQuotaRule,
} from "./quota-rule.js";
export {
  allMethods,
  auth,
  backup,
  cluster,
  election,
  health,
  kv,
  lease,
  load,
  lock,
  maintenance,
  methodsByHttpPath,
  methodsByPath,
  space,
  watch,
} from "./services.js";
export { type ReadonlyStringMap, StringMap, StringSet } from "./string-map.js";
export { decodeUtf8, encodeUtf8, sizeUtf8 } from "./utf8.js";
export { isV2MetadataRequest } from "./v2-request.js";
export { emptyBytes, nestingDepthMax, wasCanonical } from "./wire-reader.js";
export {
  sizeBigInt,
  sizeLengthPrefixed,
  sizeNumber,
  sizeVarint32,
  writeBigInt,
  writeNumber,
  writeVarint32,
} from "./wire-writer.js";
