/**
 * `member replace` replaces a member in an order that never costs the quorum. A dead member is removed first: as long as it
 * is listed, the cluster tolerates one failure fewer, and refuses to add a member. A live member stays until the new one is
 * a voter.
 *
 * Steps that are already done are skipped, so the same command resumes an interrupted replacement.
 */

import { setTimeout as delay } from "node:timers/promises";
import { limits } from "@etcd-ts/api";
import type { Member, MemberListResponse } from "@etcd-ts/api/etcdserverpb";
import { badArguments, ExitCode, ExitError, hexId, stringFlag } from "@etcd-ts/cli";
import { type EtcdClient, isEtcdError, type Reason } from "@etcd-ts/client";
import { ZonedUrl } from "@etcd-ts/grpc";
import { memberId } from "../arguments.js";
import type { Command, Connected, Context } from "../context.js";
import { httpUrlOf } from "../doctor/endpoint-probe.js";
import { gauge } from "../doctor/metric-values.js";
import { messageOf } from "../error-text.js";
import { getText } from "../member-http.js";
import { explainUnreachable } from "../unreachable.js";
import { type NewMember, peerUrls, startVariables } from "./new-member.js";

/** Members count as healthy once they have been connected for 5 s; a cluster that takes longer has another fault. */
const settleMs = 20_000;
const pollMs = 500;

export const replaceCommand: Command = {
  name: "replace",
  escapesOutput: true,
  usage: "<memberID> [newMemberName] [options]",
  short: "Replaces a member by a new one, in the order that keeps the quorum",
  long: `Replaces a member by a new one, in the order that keeps the quorum.

A member that does not respond is removed first, and the new one is then added as a learner. A member that responds stays
until the new one is a voter. The command prints the new member's settings, and waits until it has caught up and is promoted.
If the command is interrupted, it prints how to resume it.`,
  examples: `  # Replace a dead member with an empty one of the same name and address
  etcdctl member replace 8e9e05c52164694d

  # Move a member to another machine
  etcdctl member replace 8e9e05c52164694d m4 --peer-urls=http://10.0.0.4:2380`,
  flags: [stringFlag("peer-urls", "comma separated peer URLs for the new member; by default those of the old member.")],
  run: async (context) => {
    const [id, name] = context.args;
    if (id === undefined || context.args.length > 2) throw badArguments("member ID is not provided");
    await new Replacement(context, await context.connect(), memberId(id)).run(name, context.flags.string("peer-urls"));
  },
};

class Replacement {
  readonly #io: Context["io"];
  readonly #connected: Connected;
  readonly #oldId: bigint;

  constructor({ io }: Context, connected: Connected, oldId: bigint) {
    this.#io = io;
    this.#connected = connected;
    this.#oldId = oldId;
  }

  async run(givenName: string | undefined, givenUrls: string): Promise<void> {
    const members = await this.#members();
    const old = members.find(({ id }) => id === this.#oldId);
    const urls = givenUrls === "" ? (old?.peerUrls.join(",") ?? "") : givenUrls;
    const name = givenName ?? old?.name ?? "";
    if (urls === "") throw new ExitError(ExitCode.error, "member not found");
    const resumed = members.find((member) => member.id !== this.#oldId && sharesUrl(member, peerUrls(urls)));
    if (resumed?.isLearner === false) {
      throw new ExitError(ExitCode.error, `member ${hexId(resumed.id)} already has these peer URLs, and is a voter`);
    }
    if (old === undefined && resumed === undefined) throw new ExitError(ExitCode.error, "member not found");
    if (name === "") throw badArguments("the new member's name is not provided");
    const isAlive = old !== undefined && (await this.#responds(old));
    if (isAlive && resumed === undefined && sharesUrl(old, peerUrls(urls))) {
      throw badArguments("the member responds: stop it first, or name the new member's --peer-urls");
    }
    if (old !== undefined && !isAlive) await this.#removeDead(old, members, resumed);
    const id = resumed?.id ?? (await this.#add(name, urls));
    const added = { id, name, peerUrls: urls };
    await this.#awaitVoter(added, { staysLearner: old?.isLearner === true, isAlive });
    if (isAlive) await this.#removeLive(old, id);
  }

  /** The read is linearizable, so it succeeds only if a majority runs. */
  async #members(): Promise<readonly Member[]> {
    const { client, endpoints, timed } = this.#connected;
    try {
      return (await client.cluster.memberList(timed)).members;
    } catch (error) {
      if (explainUnreachable(error, endpoints, this.#io) || !isEtcdError(error)) throw error;
      const hint = 'members can be replaced while a majority runs; if that is lost for good, run "etcdctl recover"';
      throw new ExitError(ExitCode.error, `${messageOf(error)} (${hint})`);
    }
  }

  async #responds(member: Member): Promise<boolean> {
    const all = [...member.clientUrls, ...this.#connected.endpoints];
    return (await this.#clientWhere(all, (id) => id === member.id)) !== undefined;
  }

  /** A client of the first endpoint that responds with a matching id. A URL such as `localhost` may lead to another member. */
  async #clientWhere(endpoints: readonly string[], matches: (id: bigint) => boolean): Promise<EtcdClient | undefined> {
    const { clientOf, timed } = this.#connected;
    const clients = endpoints.map(async (endpoint) => {
      const client = clientOf(endpoint);
      const { header } = await client.maintenance.status(timed);
      if (!matches(header.memberId)) throw new Error("another member responds at this endpoint");
      return client;
    });
    return Promise.any(clients).catch(() => undefined);
  }

  /** The member counts as dead only if a majority of the other voters responds. Otherwise our own connection may be at fault. */
  async #removeDead(old: Member, members: readonly Member[], resumed: Member | undefined): Promise<void> {
    const others = members.filter((member) => member !== old && !member.isLearner);
    const responds = await Promise.all(others.map((member) => this.#responds(member)));
    const count = responds.filter(Boolean).length;
    if (count < Math.floor(others.length / 2) + 1) {
      const seen = `neither it nor enough of the others respond at their client URLs (${count} of ${others.length})`;
      throw new ExitError(ExitCode.error, `member ${hexId(old.id)} is not removed: ${seen}`);
    }
    const learners = members.filter((member) => member !== old && member !== resumed && member.isLearner);
    const [learner] = learners;
    if (learner !== undefined && learners.length >= (await learnersMaxOf(others, this.#connected))) {
      const advice = "promote or remove it first, or raise --max-learners on all members";
      throw new ExitError(ExitCode.error, `member ${hexId(learner.id)} is a learner: ${advice}`);
    }
    await this.#remove(this.#connected.client, old);
    this.#io.out(`Member ${hexId(old.id)} does not respond: removed\n`);
  }

  async #add(name: string, urls: string): Promise<bigint> {
    const { client } = this.#connected;
    try {
      const response = await this.#retried((options) =>
        client.cluster.memberAdd(peerUrls(urls), { ...options, learner: true }),
      );
      return response.member?.id ?? 0n;
    } catch (error) {
      const rest = `etcdctl member add ${name} --learner --peer-urls=${urls}`;
      throw new ExitError(
        ExitCode.error,
        `${messageOf(error)}; the new member is not added yet; to add it, run: ${rest}`,
      );
    }
  }

  /** Waits until the new member is a voter. If it replaces a learner, waits only until it has started. */
  async #awaitVoter(
    added: NewMember,
    { staysLearner, isAlive }: { readonly staysLearner: boolean; readonly isAlive: boolean },
  ): Promise<void> {
    const { client, timed } = this.#connected;
    const shown = hexId(added.id);
    const settings = startVariables(await this.#members(), added);
    this.#io.out(`Member ${shown} is a learner. Start it with an empty data directory and\n\n${settings}\n`);
    const signal = this.#io.interruption();
    if (staysLearner) this.#io.out("If it is a replica, also give it --replica.\n");
    for (let hasStarted = false; ;) {
      if (!hasStarted) {
        const request = (): Promise<MemberListResponse> => client.cluster.memberList({ ...timed, linearizable: false });
        hasStarted = (await this.#retriedIdempotent(request)).members.some(
          ({ id, name }) => id === added.id && name !== "",
        );
        if (hasStarted) this.#io.out(`Member ${shown} has started\n`);
      }
      if (hasStarted && (staysLearner || (await this.#promoted(added.id)))) break;
      await delay(pollMs, undefined, { signal }).catch(() => {
        // A second run cannot know that the removed member was a learner, and would promote this one.
        if (staysLearner && !isAlive) {
          throw new ExitError(ExitCode.interrupted, `member ${shown} is added; start it, and do not run this again`);
        }
        const again = `etcdctl member replace ${hexId(this.#oldId)} ${added.name} --peer-urls=${added.peerUrls}`;
        throw new ExitError(ExitCode.interrupted, `member ${shown} is still a learner; to resume, run: ${again}`);
      });
    }
    if (!staysLearner) this.#io.out(`Member ${shown} has caught up: promoted\n`);
  }

  async #promoted(id: bigint): Promise<boolean> {
    const { client, timed } = this.#connected;
    try {
      await client.cluster.memberPromote(id, timed);
      return true;
    } catch (error) {
      // An earlier request may have succeeded without a response.
      if (hasReason(error, ["memberNotLearner"])) return true;
      if (hasReason(error, ["learnerNotReady", ...transientReasons]) || isTimeout(error)) return false;
      throw error;
    }
  }

  async #removeLive(old: Member, newId: bigint): Promise<void> {
    try {
      const own = await this.#clientWhere(old.clientUrls, (id) => id === old.id);
      // A leader hands over first, because its removal would leave the cluster without one until the next election.
      await this.#retriedIdempotent(async (options) => {
        const leader = (await own?.maintenance.status(options))?.leader;
        if (leader === old.id) await own?.maintenance.moveLeader(newId, options);
      });
      // The request goes to another member, because the old one may never learn of its removal, and so would not respond.
      const all = [...this.#connected.endpoints, ...(await this.#members()).flatMap(({ clientUrls }) => clientUrls)];
      const other = await this.#clientWhere(all, (id) => id !== old.id);
      await this.#remove(other ?? this.#connected.client, old);
    } catch (error) {
      const rest = `etcdctl member remove ${hexId(old.id)}`;
      throw new ExitError(
        ExitCode.error,
        `${messageOf(error)}; the old member is not removed yet; to remove it, run: ${rest}`,
      );
    }
    this.#io.out(`Member ${hexId(old.id)} removed: its process exits, and you can delete its data directory\n`);
  }

  async #remove({ cluster }: EtcdClient, { id }: Member): Promise<void> {
    await this.#retriedIdempotent((options) => cluster.memberRemove(id, options)).catch((error: unknown) => {
      // An earlier request has succeeded without a response.
      if (!hasReason(error, ["memberNotFound"])) throw error;
    });
  }

  /** Like `#retried`, and also repeats the request after a timeout. */
  #retriedIdempotent<T>(request: (options: Connected["timed"]) => Promise<T>): Promise<T> {
    return this.#retried(request, (error) => hasReason(error, transientReasons) || isTimeout(error));
  }

  /** Repeats a request while it gets a transient refusal, as it does for some seconds after a change of members. */
  async #retried<T>(
    request: (options: Connected["timed"]) => Promise<T>,
    isTransient = (error: unknown): boolean => hasReason(error, transientReasons),
  ): Promise<T> {
    const deadline = performance.now() + settleMs;
    for (;;) {
      try {
        return await request(this.#connected.timed);
      } catch (error) {
        if (!isTransient(error) || performance.now() > deadline) throw error;
        await delay(pollMs);
      }
    }
  }
}

/** These refusals are transient, and the refused request has changed nothing. */
const transientReasons: readonly Reason[] = ["unhealthy", "noLeader", "badLeaderTransferee", "notSupportedForLearner"];

function hasReason(error: unknown, reasons: readonly Reason[]): boolean {
  return isEtcdError(error) && reasons.some((reason) => reason === error.reason);
}

const timeouts: readonly Reason[] = ["timeout", "timeoutDueToLeaderFail", "timeoutDueToConnectionLost"];
const deadlineExceeded = 4;

function isTimeout(error: unknown): boolean {
  return hasReason(error, timeouts) || (isEtcdError(error) && error.code === deadlineExceeded);
}

function sharesUrl(member: Member, urls: readonly string[]): boolean {
  return member.peerUrls.some((url) => urls.includes(url));
}

/** The lowest `--max-learners` in the members' metrics, or the default if none reports it. */
async function learnersMaxOf(members: readonly Member[], connected: Connected): Promise<number> {
  const reported = members.map(async ({ clientUrls: [endpoint = ""] }) => {
    const base = httpUrlOf(endpoint, connected);
    const options = { tls: connected.tls, ...connected.timed };
    const metrics = base && (await getText(new ZonedUrl("/metrics", base), options).catch(() => undefined));
    return gauge(metrics, "etcd_ts_max_learners") ?? [];
  });
  const values = (await Promise.all(reported)).flat();
  return values.length === 0 ? limits.maxLearners : Math.min(...values);
}
