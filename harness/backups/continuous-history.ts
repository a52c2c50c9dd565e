/**
 * A random life of a cluster of three under continuous backup: leaders change and crash, deposed leaders go on shipping, the
 * store fails, files are merged, compressed and, for odd seeds, encrypted. A restore of any revision equals the cluster's whole
 * state, or says which parts are approximate, or fails and names the cause. Where no journal and no file is lost it must be exact.
 */

import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  BackupError,
  ContinuousBackup,
  type FoundRestorePoint,
  findRestorePoint,
  type ObjectStore,
  Repository,
  verifyBackups,
} from "@etcd-ts/backup";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { seededDraw } from "../random.js";
import { damageFiles } from "./damage.js";
import { type Below, changeKeys, changeOtherState } from "./operations.js";
import { type ClusterState, keysOf, missingLeases, restoredStateOf, stateOf } from "./state.js";
import type { Subject } from "./subject.js";
import { Trio } from "./trio.js";

/** How the restores of a run have ended, and what the run has met. */
export type ContinuousCounts = Record<
  "exact" | "approximate" | "refused" | "leaderChanges" | "crashes" | "storeFaults" | "merged" | "fulls",
  number
>;

interface Shipper {
  readonly member: Subject;
  readonly backup: ContinuousBackup;
}

class StoreFault extends Error {}

/** Throws an `AssertionError` that names the seed. */
export async function checkContinuousHistory(seed: number, steps: number): Promise<ContinuousCounts> {
  const root = mkdtempSync(join(tmpdir(), "etcd-continuous-"));
  const run = new Run(root, seed);
  try {
    return await run.run(steps);
  } catch (error) {
    if (error instanceof Error) error.message = `seed ${seed}: ${error.message}`;
    throw error;
  } finally {
    await run.close();
    rmSync(root, { recursive: true });
  }
}

class Run {
  readonly #root: string;
  readonly #directory: string;
  readonly #identityFile: string;
  readonly #isEncrypted: boolean;
  readonly #below: Below;
  readonly #trio = new Trio();
  readonly #counts: ContinuousCounts = {
    ...{ exact: 0, approximate: 0, refused: 0 },
    ...{ leaderChanges: 0, crashes: 0, storeFaults: 0, merged: 0, fulls: 0 },
  };
  readonly #states = new Map<number, ClusterState>();
  /** Revisions that were not compacted when a shipment succeeded. */
  readonly #covered = new Set<number>();
  readonly #failures: unknown[] = [];
  #state: ClusterState = { revision: 1, keys: [], auth: [], leases: [], alarms: [], compaction: 0 };
  #recipients: readonly string[] = [];
  /** The leader's comes first. */
  #shippers: Shipper[] = [];
  #isStoreFailing = false;
  /** Changes before this revision may be in no journal. */
  #journalFrom = 1;

  constructor(root: string, seed: number) {
    const draw = seededDraw(seed);
    this.#root = root;
    this.#directory = join(root, "backups");
    this.#identityFile = join(root, "key");
    this.#isEncrypted = seed % 2 === 1;
    this.#below = (count) => Math.floor(draw() * count);
  }

  async run(steps: number): Promise<ContinuousCounts> {
    const identity = await generateIdentity();
    writeFileSync(this.#identityFile, identity);
    if (this.#isEncrypted) this.#recipients = [await identityToRecipient(identity)];
    await this.#trio.start(this.#root);
    await this.#followLeader();
    this.#record(await stateOf(this.#leader.member.client));
    await this.#ship(this.#leader);
    for (let step = 0; step < steps; step++) await this.#step();
    this.#isStoreFailing = false;
    await this.#ship(this.#leader);
    await this.#closeShippers(() => true);
    assert.deepEqual(this.#failures, []);
    await this.#checkAll(this.#directory, undefined);
    const copy = join(this.#root, "damaged");
    cpSync(this.#directory, copy, { recursive: true });
    await this.#checkAll(copy, damageFiles(copy, this.#below));
    return this.#counts;
  }

  async close(): Promise<void> {
    await this.#closeShippers(() => true);
    await this.#trio.stop();
  }

  get #leader(): Shipper {
    return this.#shippers[0] ?? assert.fail("no member ships");
  }

  async #step(): Promise<void> {
    const { member } = this.#leader;
    const dice = this.#below(100);
    if (dice < 33) {
      await changeKeys(member.client, this.#state, this.#below);
      this.#record({ ...this.#state, ...(await keysOf(member.client)) });
    } else if (dice < 58) {
      await changeOtherState(member, this.#state, this.#below);
      this.#record(await stateOf(member.client));
    } else if (dice < 82) await this.#ship(this.#leader);
    else if (dice < 88) await this.#ship(this.#shippers.at(-1) ?? this.#leader);
    else if (dice < 94) this.#isStoreFailing = this.#below(2) === 0;
    else if (dice < 98) {
      const others = this.#trio.members.filter((other) => other !== member);
      await this.#trio.moveLeader(others[this.#below(others.length)] ?? member);
      await this.#followLeader();
    } else await this.#restart(member);
  }

  #record(state: ClusterState): void {
    this.#state = state;
    this.#states.set(state.revision, state);
  }

  async #restart(member: Subject): Promise<void> {
    const keepsJournal = this.#below(2) === 0;
    await this.#closeShippers((shipper) => shipper.member === member);
    await this.#trio.restart(member, { keepsJournal });
    if (!keepsJournal) {
      this.#counts.crashes++;
      this.#journalFrom = this.#state.revision + 1;
    }
    await this.#followLeader();
  }

  /** The last leader's shipper stays, as that of a leader that has not noticed its successor. */
  async #followLeader(): Promise<void> {
    const member = await this.#trio.leader();
    await this.#closeShippers((shipper, i) => i > 0 || shipper.member === member);
    const repository = await Repository.open(this.#directory, {
      recipients: this.#recipients,
      scratchParent: this.#root,
    });
    this.#injectFaults(repository.store);
    const backup = new ContinuousBackup(member.client, repository, {
      ...{
        fullIntervalMs: this.#below(6) === 0 ? 0 : 1e12,
        keptMs: 0,
        listIntervalMs: 0,
        mergedFiles: 2 + this.#below(2),
      },
      buffer: { memoryBytes: 500, diskBytes: this.#below(3) === 0 ? 1500 : 1e6 },
      listener: {
        failed: (error) => error instanceof StoreFault || this.#failures.push(error),
        stored: ({ first }) => first === 0 && this.#counts.fulls++,
      },
    });
    this.#shippers.unshift({ member, backup });
    this.#counts.leaderChanges++;
  }

  /** While the store fails, half of the requests do: some before they take effect, some afterwards. */
  #injectFaults(store: ObjectStore): void {
    const [put, remove] = [store.put.bind(store), store.remove.bind(store)];
    const attempt = async <Result>(request: () => Promise<Result>): Promise<Result> => {
      const dice = this.#isStoreFailing ? this.#below(4) : 2;
      if (dice >= 2) return request();
      if (dice === 1) await request();
      this.#counts.storeFaults++;
      throw new StoreFault();
    };
    store.put = (...args) => attempt(() => put(...args));
    store.remove = (...args) => attempt(() => remove(...args).then(() => void this.#counts.merged++));
  }

  async #closeShippers(isClosed: (shipper: Shipper, i: number) => boolean): Promise<void> {
    const closed = this.#shippers.filter(isClosed);
    this.#shippers = this.#shippers.filter((shipper) => !closed.includes(shipper));
    for (const { backup } of closed) await backup.close();
  }

  async #ship({ member, backup }: Shipper): Promise<void> {
    // A linearizable read, so that a deposed leader has applied what the test has recorded.
    await keysOf(member.client);
    try {
      await backup.ship();
      for (let at = Math.max(1, this.#state.compaction); at <= this.#state.revision; at++) this.#covered.add(at);
    } catch (error) {
      if (!(error instanceof StoreFault)) throw error;
    }
    await backup.settled();
  }

  /** `damaged` is undefined for the intact directory. */
  #checkAll(directory: string, damaged: ReadonlySet<string> | undefined): Promise<void> {
    const files = readdirSync(directory)
      .map((name) => name.slice(38))
      .join(" ");
    return Repository.use(directory, { identityFile: this.#identityFile }, async (backups) => {
      const reports = await verifyBackups(backups);
      assert.equal(reports.length, 1, `one cluster has one history: ${files}`);
      // A failed upload may have left a full backup without its state file, and another has followed it.
      const problems = reports.flatMap(({ problems }) => problems);
      if (damaged === undefined)
        assert.deepEqual(
          problems.filter((text) => !text.startsWith("the state file")),
          [],
          files,
        );
      const [history] = await backups.histories();
      for (const revision of [undefined, ...this.#states.keys()]) {
        const at = revision ?? this.#state.revision;
        const where = `revision ${revision} of ${files}`;
        // The loss of the very last files leaves no trace.
        if (damaged !== undefined && at >= (history?.newest.last ?? 0)) continue;
        const point = await findRestorePoint(backups, revision).catch((error: unknown) => {
          assert.ok(error instanceof BackupError, String(error));
          assert.ok(damaged !== undefined || !this.#covered.has(at), `${where}: ${error.message}`);
          assert.match(error.message, /is missing|is damaged|was compacted before a backup/);
          this.#counts.refused++;
        });
        if (point === undefined) continue;
        await this.#checkPoint(point, this.#states.get(at), where);
        if (damaged !== undefined || (revision !== undefined && at < this.#journalFrom)) continue;
        // A full backup has only what the last compaction before it has left.
        const unexcused = point.approximate.filter((part) => part !== "compaction" || at >= point.chain.full.last);
        assert.deepEqual(unexcused, [], `${where} should be exact`);
      }
    });
  }

  async #checkPoint(point: FoundRestorePoint, expected: ClusterState | undefined, where: string): Promise<void> {
    const restored = await restoredStateOf(point);
    const excused = Object.fromEntries(point.approximate.map((part) => [part, restored[part]]));
    assert.deepEqual({ where, ...restored }, { where, ...expected, ...excused });
    assert.deepEqual(missingLeases(restored), [], `${where}: every key's lease exists`);
    this.#counts[point.approximate.length === 0 ? "exact" : "approximate"]++;
  }
}
