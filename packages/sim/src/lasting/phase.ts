/**
 * The phase of a run in which a fault lasts. It checks the promises of docs/faults.md about members that half work.
 *
 * - In the mode `one-faulty`, all members but one are healed. The clients of those must soon be served promptly, and keep
 *   their leases. A follower that is faulty towards all its peers must cause no change of leader.
 * - In the mode `all-slow`, all members are slowed alike, and the number of terms is bounded.
 */

import { Caller } from "../client.js";
import type { Node } from "../cluster.js";
import type { SimRandom } from "../random.js";
import type { HealedRun } from "../recovery.js";
import { inflict } from "./faults.js";
import { abandonedTtl, SteadyClient, type TimedCall, valueBytes } from "./steady-client.js";

/** Election timeouts after which the clients of healthy members are served again. */
const recoveryTimeouts = 5;
/** From then on no call takes longer than an election timeout, and nine in ten take less than this. */
const promptMs = 100;
/** A leader that keeps its followers waiting for a smaller share of the time may stay. */
const flappingShareMax = 0.4;
/** The takeovers that a slow cluster may have in ten minutes. Each takes a second term if its candidate's log is too short. */
const takeoversMax = 2;
/** After the safety phase, silent connections have to be noticed, and a handover may have begun a pause. */
const settleMs = 15_000;
const warmUpMs = 1000;
/** The ids of its leases lie above those of all other clients. */
const leaseIdMin = 1n << 50n;

/** Reports a violation to the run, and returns a summary. */
export async function runLastingFault(
  run: HealedRun,
  random: SimRandom,
  note: (event: string) => void,
): Promise<string | undefined> {
  const { world, cluster, options, auditor } = run;
  const { lasting, mode, electionMs } = options;
  const runUntil = async (time: number): Promise<void> => {
    if (run.violation === undefined) await world.runUntil(time);
  };
  if (options.faults.length > 0) await runUntil(world.now + settleMs);
  const caller = new Caller(world, random.split("caller"), 0.3);
  const followers = cluster.nodes.filter((node) => node !== cluster.leader);
  const hosts = options.clientsAt === "one follower" ? [random.split("clients").pick(followers)] : cluster.nodes;
  // A sole client has to saturate the links by itself.
  const limitsBandwidth = lasting === "thin-link" || lasting === "saturated-links";
  const putBytes = valueBytes * (limitsBandwidth ? cluster.nodes.length / hosts.length : 1);
  const clients = hosts.map((node, i) => new SteadyClient(node, caller, leaseIdMin + 2n * BigInt(i), putBytes));
  for (const client of clients) client.start();
  await runUntil(world.now + warmUpMs + random.fraction() * electionMs);
  const { leader } = cluster;
  if (lasting === undefined || leader === undefined) return void run.report("no leader before the lasting fault");

  const strikesFollower = mode === "one-faulty" && options.victim === "follower";
  const victim = strikesFollower ? random.pick(cluster.nodes.filter((node) => node !== leader)) : leader;
  const termBefore = termOf(cluster.nodes);
  const takeoversBefore = takeoversOf(cluster.nodes);
  const [beganAt, endsAt] = [world.now, world.now + options.seconds * 1000];
  const dueAt = Math.min(beganAt + recoveryTimeouts * electionMs, endsAt);
  const judged = clients.filter(({ node }) => mode === "all-slow" || node !== victim);
  note(`${lasting} of ${mode === "all-slow" ? "all" : victim.name}`);
  inflict(lasting, { cluster, random: random.split("fault"), victim, endsAt });
  await runUntil(dueAt);
  const abandoned = judged.map((client) => client.abandonLease());
  await runUntil(endsAt - electionMs);
  for (const client of clients) client.stop();
  await runUntil(endsAt);
  for (const client of clients) client.close();

  const changes = termOf(cluster.nodes) - termBefore;
  const takeovers = takeoversOf(cluster.nodes) - takeoversBefore;
  const pauseMs = Math.max(0, ...judged.map(({ calls }) => longestPauseMs(calls, beganAt, endsAt - electionMs)));
  const judge = (): string | undefined => {
    if (mode === "all-slow") {
      const allowed = lasting.startsWith("distant") ? 0 : takeoversMax * Math.ceil(options.seconds / 600);
      if (takeovers > allowed) return `${takeovers} takeovers in a healthy cluster`;
      return changes > 2 * allowed ? `${changes} new terms in a healthy cluster` : undefined;
    }
    if (strikesFollower && lasting !== "cut-link" && changes > 0) return `${changes} new terms because of a follower`;
    const loser = judged.find(({ keptLease }) => !auditor.model.hasLease(keptLease));
    if (loser !== undefined) return `a client of ${loser.node.name} has lost its lease`;
    // A link may work for seconds between short outages, so its first long outage can come at any time.
    const limits =
      lasting === "flapping-link"
        ? { callMs: recoveryTimeouts * electionMs, slowShare: flappingShareMax }
        : { callMs: electionMs, slowShare: 0.1 };
    const unserved = judged.map((client) => unservedText(client, dueAt, limits)).find((text) => text !== undefined);
    const isExpiryDue = endsAt - dueAt > abandonedTtl * 1000 + 2 * electionMs;
    return (
      unserved ?? (isExpiryDue && abandoned.some((id) => auditor.model.hasLease(id)) ? "no lease expires" : undefined)
    );
  };
  const fault = judge();
  if (fault !== undefined) run.report(`with ${lasting}, ${fault}`);
  const struck = mode === "all-slow" ? "" : ` of the ${options.victim}`;
  return `${lasting}${struck}, ${options.members} members: ${takeovers} takeovers, ${changes} new terms, longest pause ${Math.round(pauseMs)} ms`;
}

function termOf(nodes: readonly Node[]): number {
  return Math.max(...nodes.map(({ member }) => member?.raftStatus().hardState.term ?? 0));
}

function takeoversOf(nodes: readonly Node[]): number {
  // The members of a run may share their metrics.
  const counts = new Set(nodes.flatMap(({ member }) => member?.metrics.handovers ?? []));
  return [...counts].reduce((sum, each) => sum + each["slow-leader"] + each["cut-link"], 0);
}

/** The longest time without a successful put. */
function longestPauseMs(calls: readonly TimedCall[], from: number, to: number): number {
  const ends = calls.filter(({ kind, endedAt }) => kind === "put" && endedAt > from && endedAt < to);
  const times = [from, ...ends.map(({ endedAt }) => endedAt).sort((a, b) => a - b), to];
  return times.reduce((longest, time, i) => Math.max(longest, time - (times[i - 1] ?? time)), 0);
}

interface CallLimits {
  readonly callMs: number;
  readonly slowShare: number;
}

function unservedText({ node, calls }: SteadyClient, dueAt: number, limits: CallLimits): string | undefined {
  const due = calls.filter(({ startedAt }) => startedAt >= dueAt);
  const failed = due.find(({ startedAt, endedAt }) => endedAt - startedAt > limits.callMs);
  if (failed !== undefined)
    return `a ${failed.kind} at ${node.name} at ${Math.round(failed.startedAt)} ms is not served`;
  const slowCount = due.filter(({ startedAt, endedAt }) => endedAt - startedAt > promptMs).length;
  return slowCount > limits.slowShare * due.length
    ? `${slowCount} of ${due.length} calls at ${node.name} are slow`
    : undefined;
}
