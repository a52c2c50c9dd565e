/**
 * The operator of a run. It asks `etcdctl doctor` and does what that prints, and it checks the claims of `doctor` and of
 * `/readyz` against what is really wrong.
 */

import type { Node } from "../cluster.js";
import { isDamaged, scrub } from "../damage.js";
import { SimRandom } from "../random.js";
import { removeRestoreChoice, setCurrentHistory } from "./backup-operator.js";
import { bucketUrl } from "./bucket.js";
import { canaryKey, canaryValue } from "./canary.js";
import { deadlines } from "./guarantees.js";
import type { MemberProcess } from "./member-process.js";
import { ageKey } from "./node-host.js";
import { recoverQuorum } from "./quorum-recovery.js";
import { recoverFromReplica } from "./replica-recovery.js";
import type { Site } from "./site.js";

/** The output of `--write-out=json`. */
export interface Diagnosis {
  readonly status: "healthy" | "warning" | "critical";
  readonly checks: readonly {
    readonly check: string;
    readonly severity: string;
    readonly message: string;
    readonly steps: readonly { readonly text: string; readonly commands: readonly string[] }[];
  }[];
}

const roundsMax = 5;
const earlierWayChance = 0.25;
const formerMember = /waits with the files of member (\w+)/;

export class Operator {
  readonly #site: Site;
  readonly #random: SimRandom;
  /** It depends on the seed alone, so that a seed keeps its way of recovery when the code changes. */
  readonly #ways: SimRandom;
  /** Since when each trouble has lasted. */
  #troubles = new Map<string, number>();
  /** How many of doctor's steps were taken. */
  steps = 0;
  /** How often it has run `etcdctl recover`. */
  recoveries = 0;

  constructor(site: Site, random: SimRandom) {
    this.#site = site;
    this.#random = random;
    this.#ways = new SimRandom(site.options.seed, "ways of recovery");
  }

  /** To be called several times a second. */
  sample(): void {
    const { world, processes } = this.#site;
    this.#troubles = new Map(
      this.#site.troubles().map((trouble) => [trouble, this.#troubles.get(trouble) ?? world.now]),
    );
    if (processes.length > 0) void this.#checkReadiness(this.#random.pick(processes));
  }

  /** Fails the run if doctor finds the cluster healthy while a trouble lasts. */
  async diagnose(): Promise<Diagnosis> {
    const site = this.#site;
    const startedAt = site.world.now;
    const outsiders = site.processes
      .filter(({ isOutsider, isServing }) => isOutsider && isServing)
      .map(({ node }) => node);
    const nodes = new Set([...(site.members.length > 0 ? site.members : site.present), ...outsiders]);
    const { output } = await site.tool().etcdctl([endpointsFlag([...nodes]), "doctor", "--write-out=json"]);
    const diagnosis = JSON.parse(
      output.split("\n").find((line) => line.startsWith('{"status"')) ?? output,
    ) as Diagnosis;

    for (const trouble of site.troubles()) {
      const since = this.#troubles.get(trouble) ?? startedAt;
      if (since > startedAt - deadlines.reportMs || trouble.endsWith("does not serve yet")) continue;
      if (diagnosis.status === "healthy" || (diagnosis.status === "warning" && trouble.endsWith("another cluster")))
        site.report(`doctor says ${diagnosis.status}, but ${trouble}`);
    }
    if (diagnosis.checks.some(({ check, severity }) => check === "backup" && severity === "ok"))
      await site.backups.checkLag(deadlines.lagMs + site.world.now - startedAt, "doctor finds the backup in order");
    return diagnosis;
  }

  /** Waits until the cluster is whole. If it `mayHelp`, it follows doctor's steps after `patienceMs`. No fault may go on. */
  async makeWhole({
    mayHelp,
    patienceMs = deadlines.wholeMs,
  }: {
    mayHelp: boolean;
    patienceMs?: number;
  }): Promise<void> {
    const site = this.#site;
    const isWhole = (): boolean => {
      for (const node of site.endpoints) if (isDamaged(node)) scrub(node);
      return site.unsettled() === undefined;
    };
    for (let round = 0; !(await site.until(round === 0 ? patienceMs : deadlines.wholeMs, isWhole)); round++) {
      const reason = site.unsettled();
      const diagnosis = await this.diagnose();
      if (isWhole()) break;
      if (diagnosis.status === "healthy") return site.report(`doctor says healthy, but ${reason}`);
      // A volume of a lost cluster may have come back, whether its process runs or waits.
      const hasOtherCluster =
        site.processes.some(({ member }) => member && member.clusterId !== site.timeline?.clusterId) ||
        (site.timelines.length > 1 &&
          diagnosis.checks.some(({ steps }) => steps.some(({ text }) => formerMember.test(text))));
      const mayGoOn = (mayHelp || hasOtherCluster || site.timeline?.model.alarms.length !== 0) && round < roundsMax;
      if (!mayGoOn || !((await this.#follow(diagnosis)) || round === 0)) {
        const problems = diagnosis.checks.filter(({ severity }) => severity === "warning" || severity === "critical");
        return site.report(`the cluster does not become whole: ${reason}; doctor says ${JSON.stringify(problems)}`);
      }
    }
    site.canary.reset();
  }

  /**
   * Replaces all members by empty ones with `--restore-from`, for the latest state or now and then for an earlier one. The
   * flags stay set, and are corrected only when the members refuse them.
   */
  async restore(random: SimRandom): Promise<void> {
    const site = this.#site;
    const { flags, backups } = site;
    site.switchAllOff();
    site.expected = "founding";
    const histories = await backups.histories();
    const latest = histories.at(-1)?.id ?? "";
    if (backups.unusedHistory === latest) await setCurrentHistory(site, latest);
    const choose = (history: string, revision?: number): void => {
      flags["restore-history"] = history;
      if (revision === undefined) delete flags["restore-revision"];
      else flags["restore-revision"] = String(revision);
      backups.chosenRevision = revision;
    };
    Object.assign(flags, { "restore-from": bucketUrl, "restore-identity-file": ageKey.path });
    backups.chosenRevision = undefined;
    const earlier = random.pick(histories);
    const range = earlier.ranges.at(-1);
    const revision = range && random.between(range.firstRevision, range.lastRevision);
    const goesBack = random.chance(histories.length > 1 ? 0.6 : 0.3);
    // The model has no state in which the keys are of one moment and the leases of another.
    if (goesBack && revision !== undefined && (await backups.isExact(earlier.id, revision)))
      choose(earlier.id, revision);
    else if (!flags["restore-history"] && random.chance(0.5)) choose(latest);
    site.toleratesRefusal = true;
    site.loseCluster(random);
    const isRefused = (): boolean => site.present.some((node) => site.refusals.has(node));
    await site.until(deadlines.wholeMs, () => site.expected === undefined || isRefused());
    if (site.expected === undefined) return;
    await setCurrentHistory(site, latest);
    for (const node of site.present) site.cluster.crash(node, { losesPower: false, downMs: 100 });
    removeRestoreChoice(site);
  }

  /** Takes the first step that applies. False if there is none. */
  async #follow({ checks }: Diagnosis): Promise<boolean> {
    // Nothing else helps when all data are damaged.
    for (const { message, steps } of checks.toSorted(
      (a, b) => Number(b.check === "data") - Number(a.check === "data"),
    )) {
      let isFollowed = false;
      const hashCommands = steps.flatMap(({ commands }) => commands).filter((each) => each.includes("endpoint hashkv"));
      const askedReplicas = this.#site.replicas.nodes.filter(({ clientUrl }) =>
        hashCommands.join().includes(clientUrl),
      );
      for (const { text, commands } of steps) {
        const action = this.#actionFor(`${message} ${text}`, text, commands, askedReplicas);
        if (action === undefined) continue;
        this.#site.note(`following doctor: ${text}`);
        this.steps++;
        isFollowed = true;
        if ((await action()) === "wait") break;
      }
      if (isFollowed) return true;
    }
    return false;
  }

  /** What a step tells a person to do; undefined if it is only a check, or its condition does not hold. */
  #actionFor(
    context: string,
    text: string,
    commands: readonly string[],
    askedReplicas: readonly Node[],
  ): (() => Promise<"wait" | undefined>) | undefined {
    const site = this.#site;
    const named = (nodes: readonly Node[], where: string): Node | undefined =>
      nodes.find(({ name, memberId }) => new RegExp(`\\b(${name}|${memberId?.toString(16)})\\b`).test(where));
    const recovery = commands.find((each) => / recover --lost=/.test(each));
    if (recovery !== undefined) return () => this.#recover(recovery).then(() => "wait");
    const restores =
      /restore a backup/i.test(text) || commands.some((each) => each.startsWith("etcdutl snapshot restore"));
    if (restores && site.situation.hasBackup) return () => this.restore(this.#random).then(() => "wait");
    const isWrong = (node: Node): boolean => site.canary.isWrong(node);
    if (/a snapshot has replaced the other version/.test(text) && [...site.members, ...askedReplicas].every(isWrong))
      return () => this.#rewrite();
    if (/move the database away/.test(text) && site.endpoints.some(isWrong))
      return () => this.#discard(site.endpoints.filter(isWrong));
    const former = named(site.present, formerMember.exec(text)?.[1] ?? "");
    if (former !== undefined) return () => this.#empty([former]);
    const outsiders = site.processes.filter(({ isOutsider }) => isOutsider).map(({ node }) => node);
    if (/Stop the processes of the other side/.test(text) && outsiders.length > 0) return () => this.#empty(outsiders);
    if (/data directory aside|empty data director/.test(text) && site.autoOperator !== undefined) {
      const isBad = (node: Node): boolean =>
        isDamaged(node) || site.refusals.has(node) || site.processOf(node)?.isOutsider === true;
      const node =
        site.canary.wrong[0] ??
        named(site.present.filter(isBad), context) ??
        site.processes.find(({ isOutsider }) => isOutsider)?.node;
      if (node === undefined) return undefined;
      return async () => site.autoOperator?.replace(node, 100) && "wait";
    }
    if (/has since logged "repaired the database"/.test(text) && site.members.some(isDamaged)) return undefined;
    const changes = commands.filter((command) => /^etcdctl .* (alarm disarm|compaction|defrag)\b/.test(command));
    if (changes.length === 0) return undefined;
    return async () => {
      for (const command of changes) await site.tool().etcdctl(argumentsOf(command));
      return undefined;
    };
  }

  /** Runs doctor's command, or now and then takes the way for Go etcd and earlier releases. */
  async #recover(command: string): Promise<void> {
    const site = this.#site;
    const survivor = this.#ways.chance(earlierWayChance) ? this.#furthestSurvivor() : undefined;
    if (survivor === undefined) {
      await recoverQuorum(site, argumentsOf(command));
      this.recoveries++;
    } else if (survivor.member?.isLearner === false) await this.#force(survivor);
    else await recoverFromReplica(site, survivor);
  }

  /** The intact member with the highest commit index. Of equals a voter comes first. */
  #furthestSurvivor(): Node | undefined {
    const rank = ({ member }: Node): number => 2 * (member?.committedIndex ?? 0) + Number(member?.isLearner === false);
    return [...this.#site.present, ...this.#site.replicas.nodes]
      .filter(({ member }) => member !== undefined && !member.quarantine.isActive)
      .sort((a, b) => rank(b) - rank(a))[0];
  }

  async #empty(nodes: readonly Node[]): Promise<"wait"> {
    for (const node of nodes) this.#site.autoOperator?.replace(node, 100);
    return "wait";
  }

  /** Every member has the wrong value: disarms the alarm, writes the right one, and removes the version that was kept. */
  async #rewrite(): Promise<"wait"> {
    const site = this.#site;
    const nodes = site.members;
    for (const node of nodes) {
      const { disk } = site.tool(node).env;
      const member = `/${node.name}/member`;
      for (const name of await disk.list(member)) if (name.endsWith(".kept")) await disk.remove(`${member}/${name}`);
      await disk.syncDirectory(member);
      site.cluster.crash(node, { losesPower: false, downMs: 100 });
    }
    await site.until(deadlines.wholeMs, () => nodes.every(({ serving }) => serving));
    const etcdctl = (...words: string[]) => site.tool().etcdctl([endpointsFlag(nodes), ...words]);
    await etcdctl("alarm", "disarm");
    // A full database refuses the write until automatic maintenance has made room.
    for (let round = 0; round < roundsMax; round++) {
      if (!(await etcdctl("put", canaryKey, canaryValue)).output.includes("database space exceeded")) break;
      await site.sleep(1000);
    }
    return "wait";
  }

  /** Stops these members, moves their databases away, and starts them again. */
  async #discard(nodes: readonly Node[]): Promise<undefined> {
    const site = this.#site;
    for (const node of nodes) site.switchOff(node);
    for (const node of nodes) {
      const { disk } = site.tool(node).env;
      const member = `/${node.name}/member`;
      for (const name of await disk.list(member)) if (name.startsWith("lmdb-")) await disk.remove(`${member}/${name}`);
      await disk.syncDirectory(member);
    }
    for (const node of nodes) site.switchOn(node);
    await site.until(deadlines.wholeMs, () => nodes.every(({ serving }) => serving));
  }

  /** Stops all members, forces a new cluster on the survivor, and starts the others empty. */
  async #force(survivor: Node): Promise<void> {
    const site = this.#site;
    const others = site.present.filter((node) => node !== survivor);
    await site.until(deadlines.wholeMs, () => site.processOf(survivor)?.entered !== undefined);
    site.forcedMember = site.processOf(survivor)?.entered;
    site.switchAllOff();
    await site.sleep(100);
    // If its last start had the flag by mistake, the member ignores it now, and its log advises this step.
    survivor.machine.disk.files.delete(`/${survivor.name}/JOIN.forced`);
    site.expected = "forced start";
    survivor.flags = { "force-new-cluster": "true" };
    site.switchOn(survivor);
    await site.until(deadlines.wholeMs, () => survivor.serving);
    survivor.flags = {};
    site.cluster.crash(survivor, { losesPower: false, downMs: 100 });
    for (const node of others) site.autoOperator?.replace(node, 1000);
  }

  /** A member that is ready belongs to the cluster, is a voter or a replica, trusts its data, and has all that clients had seen. */
  async #checkReadiness(process: MemberProcess): Promise<void> {
    const site = this.#site;
    const { member, node, isOutsider } = process;
    if (!process.isServing || member === undefined || isOutsider) return;
    const [seen, wasQuarantined] = [site.timeline?.auditor.revisionSeen ?? 0, member.quarantine.isActive];
    const { status } = await process.request("/readyz");
    if (status !== 200) return;
    const fail = (what: string): void => site.report(`${node.name} is ready, but ${what}`);
    if (member.mvcc.currentRevision() < seen) fail(`lacks revision ${seen}`);
    if (member.isLearner && !node.isReplica) fail("is a learner");
    if (wasQuarantined && member.quarantine.isActive) fail("is quarantined");
  }
}

function argumentsOf(command: string): readonly string[] {
  return command.replaceAll("'", "").split(" ").slice(1);
}

export function endpointsFlag(nodes: readonly Node[]): string {
  return `--endpoints=${nodes.map(({ clientUrl }) => clientUrl).join(",")}`;
}
