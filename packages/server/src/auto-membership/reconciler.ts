/**
 * Runs on every member, and acts on the leader: it observes, plans one step, and carries it out as an ordinary
 * configuration change, which members of any release can apply.
 */

import type { AutoMembershipView } from "@etcd-ts/api";
import { shownUrl } from "@etcd-ts/cli";
import { addMemberChange, type ConfChange, promoteMemberChange, removeMemberChange } from "@etcd-ts/store";
import type { Timer } from "../env.js";
import type { Member } from "../member/member.js";
import { hexId } from "../peers/identity.js";
import { plainStatusOf, type Refusal } from "../refusal.js";
import type { StatusRequest } from "./messages.js";
import { Observer } from "./observer.js";
import type { JoinParts, RunningMember } from "./parts.js";
import { type Candidate, type ChangeKind, planStep, surplusVoters } from "./plan.js";

type Waiting = Pick<AutoMembershipView, "waitingFor" | "waitingCode">;

const membersChanged: Refusal = { code: 10, message: "the members have changed since the step was planned" };

export class Reconciler {
  readonly #parts: JoinParts;
  readonly #running: RunningMember;
  readonly #member: Member;
  #observer: Observer | undefined;
  #waiting: Waiting = {};
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(parts: JoinParts, running: RunningMember) {
    this.#parts = parts;
    this.#running = running;
    this.#member = running.member;
    running.peers.expectVoters((id) => this.#observer?.isManaged(id) === true);
  }

  /** Why the next step is held back; empty when none is, or this member does not lead. */
  get waiting(): Waiting {
    return this.#waiting;
  }

  start(): void {
    if (this.#isStopped) return;
    const { clock, logger } = this.#member;
    this.#timer = clock.setTimer(this.#parts.intervalMs, () => {
      this.#round()
        .catch((error: unknown) =>
          logger.log("error", "automatic membership: a round failed", { error: String(error) }),
        )
        .finally(() => this.start());
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  noteApplicant(applicant: NonNullable<StatusRequest["applicant"]>): void {
    this.#observer?.noteApplicant(applicant);
  }

  async #round(): Promise<void> {
    const member = this.#member;
    const { size, exchange } = this.#parts;
    await size.refresh();
    member.metrics.autoMembership.clusterSize = size.value;
    const term = this.#leadingTerm();
    if (term === undefined) {
      this.#observer = undefined;
      member.preferredLeader.leavingIds = [];
      return this.#wait(undefined);
    }
    const observer = this.#observer?.term === term ? this.#observer : new Observer(this.#parts, this.#running, term);
    this.#observer = observer;
    const polledAt = member.clock.now();
    await observer.poll();
    member.preferredLeader.leavingIds = surplusVoters(observer.situation()).map(({ id }) => id);
    const draft = planStep(observer.situation());
    const unreachable = observer.hasUnreachableApplicant ? "A new member does not respond at its peer URL." : undefined;
    if (draft === undefined || draft.kind === "wait") return this.#wait(draft?.reason ?? unreachable, draft?.code);
    if (!(await this.#confirmTable()) || this.#leadingTerm() !== term) {
      return this.#wait("The leader could not confirm that its member table is current.");
    }
    // The process may have been paused, so that its observations are old.
    if (member.clock.now() - polledAt > 2 * exchange.timeoutMs)
      return this.#wait("The leader's observations are too old.");
    const plan = planStep(observer.situation());
    if (plan === undefined || plan.kind === "wait") return this.#wait(plan?.reason, plan?.code);
    this.#wait(undefined);
    if (plan.kind === "transfer-leadership") await this.#handOver(plan.subject.id);
    else await this.#change(plan.kind, plan.subject);
  }

  /** All other voters are healthy at this step, so a preferred one is as good as the planned one. */
  async #handOver(plannedId: bigint): Promise<void> {
    const member = this.#member;
    const others = member.membership.voters().filter(({ id }) => id !== plannedId && id !== member.memberId);
    const successor = member.preferredLeader.successor([plannedId, ...others.map(({ id }) => id)]) ?? plannedId;
    await new Promise((done) => member.moveLeader(successor, done));
  }

  /** Returns undefined unless this member leads and is fit to change the cluster. */
  #leadingTerm(): number | undefined {
    const member = this.#member;
    if (this.#isStopped || !member.isLeader || member.quarantine.isActive) return undefined;
    const { hardState, leadTransferee } = member.raftStatus();
    return leadTransferee === 0n ? hardState.term : undefined;
  }

  /** Resolves with true when a quorum has confirmed this leader, and every earlier change in its log has been applied. */
  async #confirmTable(): Promise<boolean> {
    const member = this.#member;
    if (this.#leadingTerm() === undefined) return false;
    if ((await new Promise((done) => member.linearizableRead(done))) !== undefined) return false;
    const own = member.raftStatus().progress.find(({ id }) => id === member.memberId);
    if (own === undefined) return false;
    return new Promise((done) => member.waitForIndex(own.next - 1, member.requestTimeoutMs, done));
  }

  async #change(step: ChangeKind, subject: Candidate): Promise<void> {
    const { logger } = this.#member;
    const fields = {
      step,
      "member-id": hexId(subject.id),
      name: subject.name,
      "peer-urls": subject.peerUrls.map(shownUrl),
    };
    logger.log("info", "automatic membership: proposing a step", fields);
    const refusal = await this.#propose(changeFor(step, subject, this.#parts.config.maxLearners));
    if (refusal === undefined) return this.#parts.steps.record(step, subject);
    const error = plainStatusOf(refusal).message;
    logger.log("warn", "automatic membership: a step was not confirmed", { ...fields, error });
  }

  /** A change that still waits is withdrawn when the leader changes, since it must not be forwarded to the next one. */
  async #propose(change: ConfChange): Promise<Refusal | undefined> {
    const member = this.#member;
    let end: (refusal: Refusal | undefined) => void = () => {};
    const ended = new Promise<Refusal | undefined>((resolve) => {
      end = resolve;
    });
    const roster = (): string =>
      member.membership
        .members()
        .map(({ id, isLearner, peerUrls }) => [id, isLearner, peerUrls])
        .join();
    const planned = roster();
    const withdraw = member.proposeConfChange(
      change,
      (outcome) => end(outcome.kind === "refused" ? outcome.reason : undefined),
      () => (roster() === planned ? undefined : membersChanged),
    );
    const giveUp = (refusal: Refusal): void => {
      withdraw();
      end(refusal);
    };
    const timer = member.clock.setTimer(member.requestTimeoutMs, () => giveUp("timeout"));
    const stopListening = member.onLeaderChange(() => giveUp("leaderChanged"));
    const refusal = await ended;
    timer.cancel();
    stopListening();
    return refusal;
  }

  #wait(reason: string | undefined, code: Waiting["waitingCode"] = "other"): void {
    if (reason !== undefined && reason !== this.#waiting.waitingFor) {
      this.#member.logger.log("info", "automatic membership: the next step has to wait", { reason });
    }
    this.#waiting = reason === undefined ? {} : { waitingFor: reason, waitingCode: code };
  }
}

function changeFor(step: ChangeKind, { id, peerUrls }: Candidate, learnersMax: number): ConfChange {
  if (step === "promote") return promoteMemberChange(id);
  if (step !== "add-learner") return removeMemberChange(id);
  return addMemberChange({ id, peerUrls: peerUrls.toSorted(), isLearner: true, name: "", clientUrls: [] }, learnersMax);
}
