/** The first start of a restored member: it waits for a majority with the same state, and stores the plan of their jump. */

import type { RestoreRecord } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import type { Env } from "../env.js";
import { foundingTerm } from "../storage/founding-term.js";
import { type RestoredVoter, readPendingRestore } from "../storage/pending-restore.js";
import { withAdvice } from "../storage/recovery-advice.js";
import { isAsRestored } from "./misplaced-log.js";
import { type AskMajority, RestoreAgreement, type RestoreStatus } from "./restore-agreement.js";
import { askRestored, contactVoter, restoredVoter } from "./restore-contacts.js";
import { judgeRestore, type RestoreVerdict, type Voter } from "./restore-verdict.js";
import type { StartingRoute } from "./starting-route.js";
import { hasPlan, writePlan } from "./stored-plan.js";

/** The pause between two rounds is random, and grows up to the limit, so that two proposers do not outbid each other for ever. */
const pauseStepMs = 100;
const pauseMsMax = 1000;
const reminderMs = 30_000;

/**
 * Does nothing for any other member. The caller holds the directory's lock. It waits without a limit, as any member does
 * for a quorum. Rejects with `BootstrapError` or `DiskError`, and changes no data then.
 */
export async function meetRestoredMembers(
  env: Env,
  config: MemberConfig,
  route: StartingRoute,
  backedUpRevision: () => Promise<number>,
): Promise<void> {
  const memberDirectory = `${config.dataDir}/member`;
  const pending = await readPendingRestore(env.disk, memberDirectory);
  if (pending === undefined || (await hasPlan(env.disk, memberDirectory))) return;
  // An earlier release may have run on the directory. The checks of the start report a log that is missing.
  if (!(await isAsRestored(env, config.walDir ?? `${memberDirectory}/wal`))) return;
  // A snapshot file may be older than a jump that only the store shows.
  const highestRevision = Math.max(pending.highestRevision, pending.isExact ? 0 : await backedUpRevision());
  const agreement = new RestoreAgreement(env, memberDirectory, { ...pending, highestRevision });
  if (pending.voters.length > 1) await route.serve({ restore: agreement });
  const record = await agree(env, agreement, route).catch(async (error: unknown) => {
    await agreement.withdraw();
    throw error;
  });
  if (record === undefined) return;
  await agreement.decide(record);
  const { clusterId, memberId, voters } = pending;
  await writePlan(env.disk, memberDirectory, {
    ...{ clusterId, source: memberId, lastIndex: voters.length, lastTerm: foundingTerm },
    kept: voters.map(({ id }) => id).filter((id) => id !== memberId),
    ...{ index: record.index, term: record.term, revision: record.revision, restore: record },
  });
}

/** Undefined if the cluster goes on without a jump. */
async function agree(env: Env, agreement: RestoreAgreement, route: StartingRoute): Promise<RestoreRecord | undefined> {
  const { clock, logger, random } = env;
  let logged = { reason: "", atMs: 0 };
  for (let round = 1; ; round++) {
    const verdict = await survey(env, agreement);
    if (verdict.kind === "jump") return verdict.record;
    if (verdict.kind === "refuse") throw refusal(verdict.reason);
    if (verdict.kind === "propose") {
      const record = await agreement.propose(verdict.seen, majorityAsker(env, agreement));
      if (record !== undefined) return record;
    } else if (verdict.kind === "no-jump") {
      const { accepted } = agreement.pending;
      if (await agreement.withdraw((now) => now.accepted === accepted))
        return noteNoJump(env, agreement, verdict.reason);
    } else if (verdict.reason !== logged.reason || clock.now() >= logged.atMs + reminderMs) {
      logged = { reason: verdict.reason, atMs: clock.now() };
      route.waitsFor("a majority of the restored members");
      logger.log("warn", "this restored member waits for a majority that was restored from the same state", {
        reason: verdict.reason,
        advice: "restore and start the other members; see docs/incidents/backups.md",
      });
    }
    const pauseMs = pauseStepMs + random.integer(Math.min(round * pauseStepMs, pauseMsMax));
    await new Promise<void>((resolve) => void clock.setTimer(pauseMs, resolve));
  }
}

function noteNoJump({ logger }: Env, { pending }: RestoreAgreement, reason: string): undefined {
  if (pending.isExact) return;
  logger.log("warn", "the restored cluster makes no revision jump, because this release has not restored a majority", {
    reason,
    advice: "restart all clients that watch, or restore all members again with the same --bump-revision",
  });
}

function refusal(reason: string): BootstrapError {
  return new BootstrapError(
    withAdvice(
      `this member was restored, but no majority of its cluster has the same state: ${reason}`,
      "to restore the whole cluster, stop all members, restore each from the same snapshot or backup, and then start them. " +
        'If the others have the right data, replace this member ("etcdctl member replace"), or restore it from the same state as them if it has not served with them',
    ),
  );
}

/** A round ends as soon as there is something to do, so that a silent voter delays nothing. */
async function survey(env: Env, agreement: RestoreAgreement): Promise<RestoreVerdict> {
  const own = agreement.pending;
  const contact = async (voter: RestoredVoter): Promise<Voter> => {
    if (voter.id !== own.memberId) return contactVoter(env, own, voter);
    return restoredVoter(own, voter.name, (await agreement.respond(own)) as RestoreStatus);
  };
  const verdictOf = (known: readonly Voter[]): RestoreVerdict => {
    const unknown = own.voters.filter(({ name }) => !known.some((each) => each.name === name));
    const silent = unknown.map(({ name }): Voter => ({ name, kind: "silent", finding: "does not respond" }));
    return judgeRestore(agreement.pending, [...known.toSorted((a, b) => (a.name < b.name ? -1 : 1)), ...silent]);
  };
  return verdictOf(
    await gather(own.voters.map(contact), (known) => ["jump", "propose"].includes(verdictOf(known).kind)),
  );
}

function majorityAsker(env: Env, agreement: RestoreAgreement): AskMajority {
  const { voters, memberId } = agreement.pending;
  return async (request, fits) => {
    // Its own vote comes first, so that a restart never uses a ballot again.
    const own = await agreement.respond(request);
    const fitting = (statuses: readonly (RestoreStatus | undefined)[]): readonly RestoreStatus[] =>
      [own, ...statuses].flatMap((each) => (each?.state === request.state && fits(each) ? each : []));
    if (fitting([]).length === 0) return [];
    const asked = voters.filter(({ id }) => id !== memberId).map((voter) => askRestored(env, voter, request));
    return fitting(await gather(asked, (statuses) => fitting(statuses).length >= agreement.quorum));
  };
}

/** The results so far, once they are enough or all are there. */
function gather<Result>(
  promises: readonly Promise<Result>[],
  isEnough: (results: readonly Result[]) => boolean,
): Promise<readonly Result[]> {
  return new Promise((resolve, reject) => {
    let results: readonly Result[] = [];
    const add = (result: Result): void => {
      results = [...results, result];
      if (results.length === promises.length || isEnough(results)) resolve(results);
    };
    if (promises.length === 0) resolve(results);
    for (const promise of promises) promise.then(add, reject);
  });
}
