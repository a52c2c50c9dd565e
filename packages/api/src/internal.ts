/** What our packages share: the diagnosis of a cluster, the records of safe retries, and quota rules. Not promised to users. */

export {
  type Alarm,
  type AutoMembershipView,
  alarmsIn,
  type BackupView,
  type ClusterMember,
  type ClusterReport,
  type ClusterState,
  type Figures,
  type JoinMismatch,
  type LastHour,
  type LogView,
  type MembershipStep,
  type MembershipStepKind,
  type MemberView,
  nameOf,
  type PreferenceView,
  type Probe,
  type RepairState,
  type ReplicaView,
  type ReportedMember,
  type Rival,
  type Settings,
  uptimeOf,
  viewsIn,
} from "./diagnosis/cluster-state.js";
export {
  type AbsenceCode,
  absenceHeader,
  absenceOf,
  heldAtStart,
  isAtLearnerLimit,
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
  type SevereKind,
  syncSecondsMax,
} from "./diagnosis/findings.js";
export { formatDate, formatId, formatMoment } from "./diagnosis/format.js";
export { excludes, formerLearners, isCutOff, withoutFormerLearners } from "./diagnosis/histories.js";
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
  witnessesOf,
} from "./diagnosis/topology.js";
export { type DiagnosisWords, diagnosisWords } from "./diagnosis/words.js";
export {
  decodeRepeat,
  decodeWriteId,
  encodeRepeat,
  encodeWriteId,
  sizeRepeat,
  sizeWriteId,
  type WriteId,
} from "./gen/retrypb.js";
export { type QuotaRule, quotaKeyPrefix, quotaNameError, quotaRuleError, quotaRulesMax } from "./quota-rule.js";
