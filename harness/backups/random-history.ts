/**
 * A random life of a cluster, backed up now and then into one directory, and the check that holds for every revision of
 * every history: its restore equals the cluster's whole state at that revision, or says exactly which parts are
 * approximate, or fails and names the cause. Where no file is lost it must not fail, and where the member has kept its
 * journal it must be exact.
 */

import assert from "node:assert/strict";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import {
  BackupError,
  type FoundRestorePoint,
  findRestorePoint,
  historiesIn,
  takeBackup,
  verifyBackups,
} from "@etcd-ts/backup";
import type { Kind } from "../cluster/cluster.js";
import { seededDraw } from "../random.js";
import { damageFiles } from "./damage.js";
import { type Below, changeKeys, changeOtherState } from "./operations.js";
import { type ClusterState, keysOf, missingLeases, restoredStateOf, stateOf } from "./state.js";
import { Subject } from "./subject.js";

/** How the restores of a run have ended, and what the run has met. */
export type Counts = Record<"exact" | "approximate" | "refused" | "histories" | "restarts" | "restores", number>;

type States = ReadonlyMap<number, ClusterState>;

/** What the test knows of one history in the directory. */
interface Recorded {
  /** The states by revision as they were at each backup, by the backup's time. */
  readonly backups: Map<number, States>;
  /** Revisions that some backup has had the chance to save. */
  readonly covered: Set<number>;
  /** Revisions whose changes the member's journal may have lost. */
  readonly unjournaled: Set<number>;
}

/** Throws an `AssertionError` that names the seed. */
export async function checkRandomHistory(kind: Kind, seed: number, steps: number): Promise<Counts> {
  const root = mkdtempSync(join(tmpdir(), "etcd-backups-"));
  const subject = await Subject.start(kind, join(root, "data"));
  try {
    return await new Run(subject, root, seed).run(steps);
  } catch (error) {
    if (error instanceof Error) error.message = `seed ${seed}: ${error.message}`;
    throw error;
  } finally {
    await subject.stop();
    rmSync(root, { recursive: true });
  }
}

class Run {
  readonly #subject: Subject;
  readonly #root: string;
  readonly #directory: string;
  readonly #below: Below;
  readonly #counts: Counts = { exact: 0, approximate: 0, refused: 0, histories: 0, restarts: 0, restores: 0 };
  readonly #recorded = new Map<string, Recorded>();
  /** Of the member's present life, which began empty or with a restore. */
  #life: { states: Map<number, ClusterState>; history: string | undefined; journalFrom: number; backedUpTo: number };
  #state: ClusterState = { revision: 1, keys: [], auth: [], leases: [], alarms: [], compaction: 0 };

  constructor(subject: Subject, root: string, seed: number) {
    const draw = seededDraw(seed);
    this.#subject = subject;
    this.#root = root;
    this.#directory = join(root, "backups");
    this.#below = (count) => Math.floor(draw() * count);
    this.#life = { states: new Map(), history: undefined, journalFrom: 1, backedUpTo: 1 };
  }

  async run(steps: number): Promise<Counts> {
    await this.#beginLife();
    for (let step = 0; step < steps; step++) await this.#step();
    await this.#backUp();
    await this.#checkAll(this.#directory, { isIntact: true });
    for (let round = 0; round < 2; round++) await this.#checkDamaged(join(this.#root, `damaged-${round}`));
    return this.#counts;
  }

  async #step(): Promise<void> {
    const { client } = this.#subject;
    const dice = this.#below(200);
    if (dice < 90) {
      await changeKeys(client, this.#state, this.#below);
      this.#record({ ...this.#state, ...(await keysOf(client)) });
    } else if (dice < 170) {
      await changeOtherState(this.#subject, this.#state, this.#below);
      this.#record(await stateOf(client));
    } else if (dice < 194) await this.#backUp();
    else if (dice < 197) await this.#restart();
    else if (dice < 199) await this.#restore();
    else {
      await this.#subject.wipe();
      await this.#subject.start();
      await this.#beginLife();
    }
  }

  #record(state: ClusterState): void {
    this.#state = state;
    this.#life.states.set(state.revision, state);
  }

  async #beginLife(): Promise<void> {
    const state = await stateOf(this.#subject.client);
    this.#life = { states: new Map(), history: undefined, journalFrom: state.revision, backedUpTo: 1 };
    this.#record(state);
  }

  async #restart(): Promise<void> {
    this.#counts.restarts++;
    if (this.#below(2) === 0) {
      await this.#subject.stop();
      return this.#subject.start();
    }
    await this.#subject.restartWithoutJournal();
    this.#life.journalFrom = this.#state.revision;
  }

  async #backUp(): Promise<void> {
    const options = { fullIntervalMs: 1e9, keptMs: 0, isFull: this.#below(8) === 0 };
    const { history, file, reason, revision } = await takeBackup(this.#subject.client, this.#directory, options);
    const life = this.#life;
    assert.equal(revision, this.#state.revision);
    assert.doesNotMatch(reason ?? "", /do not add up/);
    if (life.history === undefined) {
      // Go etcd has no journal, so an empty store that is followed by another cannot always be told from it.
      if (this.#subject.kind === "ours") assert.ok(!this.#recorded.has(history), "a new life is a new history");
    } else if (history !== life.history) {
      assert.match(
        reason ?? "",
        /no key of the last backup is left|only older keys/,
        `one life is one history, but: ${reason}`,
      );
      life.backedUpTo = 1;
    }
    life.history = history;
    const recorded = this.#recorded.get(history) ?? { backups: new Map(), covered: new Set(), unjournaled: new Set() };
    this.#recorded.set(history, recorded);
    if (file !== undefined) recorded.backups.set(file.takenAt.getTime(), new Map(life.states));
    for (let at = Math.max(1, this.#state.compaction); at <= revision; at++) recorded.covered.add(at);
    for (let at = life.backedUpTo; at < life.journalFrom; at++) recorded.unjournaled.add(at);
    life.backedUpTo = revision;
  }

  /** Restores some revision for real, and goes on with that member. */
  async #restore(): Promise<void> {
    const [history, recorded] = [...this.#recorded][this.#below(this.#recorded.size)] ?? [];
    if (history === undefined || recorded === undefined) return;
    const revision = [...recorded.covered][this.#below(recorded.covered.size)] ?? 1;
    const expected = await restoredStateOf(await findRestorePoint(this.#directory, revision, { history }));
    await this.#subject.restore(this.#directory, `--history=${history}`, `--revision=${revision}`, "--bump-revision=0");
    // A lease that is approximate may be short, and must not expire during the run.
    const short = expected.leases.filter((lease) => lease.endsWith(": 60"));
    assert.deepEqual(await stateOf(this.#subject.client), expected, "a member serves what was restored");
    await this.#beginLife();
    for (const lease of short) {
      await this.#subject.client.lease.revoke(BigInt(lease.split(":")[0] ?? ""));
      this.#record(await stateOf(this.#subject.client));
    }
    this.#counts.restores++;
  }

  /** On a copy of the directory in which some files are removed, cut short or changed. */
  async #checkDamaged(directory: string): Promise<void> {
    cpSync(this.#directory, directory, { recursive: true });
    const damaged = damageFiles(directory, this.#below);
    const problems = (await verifyBackups(directory)).flatMap((history) => history.problems).join("\n");
    for (const name of damaged) assert.ok(problems.includes(name), `verify names ${name}: ${problems}`);
    await this.#checkAll(directory, { isIntact: false });
  }

  async #checkAll(directory: string, { isIntact }: { readonly isIntact: boolean }): Promise<void> {
    const histories = await historiesIn(directory);
    if (isIntact) {
      this.#counts.histories = histories.length;
      assert.deepEqual(
        (await verifyBackups(directory)).flatMap(({ problems }) => problems),
        [],
      );
    }
    if (histories.length > 1) await assert.rejects(findRestorePoint(directory, undefined), /choose one with --history/);
    for (const { id, newest, files } of histories) {
      const recorded = this.#recorded.get(id);
      // The loss of the very last files leaves no trace; what is restored then is the state at the last that is left.
      const states = recorded?.backups.get(newest.takenAt.getTime());
      assert.ok(recorded !== undefined && states !== undefined);
      const where = `history ${id} of ${files.map(({ path }) => basename(path).slice(38)).join(" ")}`;
      for (const revision of [undefined, ...states.keys()]) {
        const at = revision ?? newest.last;
        const point = await findRestorePoint(directory, revision, { history: id }).catch((error: unknown) => {
          assert.ok(error instanceof BackupError, String(error));
          assert.ok(!isIntact || !recorded.covered.has(at), `${where}: ${error.message}`);
          assert.match(error.message, /is missing|is damaged|was compacted before a backup.* removed/);
          assert.match(error.message, /the last restorable revision is \d+|no earlier revision can be restored/);
          this.#counts.refused++;
        });
        if (point === undefined) continue;
        await this.#checkPoint(point, states.get(at), `revision ${at} in ${where}`);
        const mayDiffer: boolean =
          revision !== undefined && (this.#subject.kind === "go" || recorded.unjournaled.has(at));
        if (revision !== undefined && !isIntact) continue;
        // A full backup has only what the last compaction before it has left.
        const excused = revision !== undefined && at < point.chain.full.last ? ["compaction"] : [];
        const unexcused: readonly string[] = mayDiffer
          ? []
          : point.approximate.filter((part) => !excused.includes(part));
        assert.deepEqual(unexcused, [], `revision ${at} in ${where} should be exact`);
      }
    }
  }

  async #checkPoint(point: FoundRestorePoint, expected: ClusterState | undefined, where: string): Promise<void> {
    const restored = await restoredStateOf(point);
    const excused = Object.fromEntries(point.approximate.map((part) => [part, restored[part]]));
    assert.deepEqual({ where, ...restored }, { where, ...expected, ...excused });
    assert.deepEqual(missingLeases(restored), [], `${where}: every key's lease exists`);
    assert.ok(point.warnings.length >= point.approximate.length);
    this.#counts[point.approximate.length === 0 ? "exact" : "approximate"]++;
  }
}
