/**
 * The differential test: random programs against our server and Go etcd.
 *
 *   node build/tests/differential/run.js [--programs N] [--first INDEX] [--seed N] [--only INDEX] [--jobs 1]
 *     [--ours CMD] [--peer CMD]
 *
 * Program I of a seed is the same whatever N is; a failure prints it shrunk, with the command that repeats it. A run
 * that was stopped goes on with `--first`, the number of programs that its last line of progress says. Programs wait for
 * events most of the time, so that several pairs of servers (`--jobs`) share a core well.
 */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { ourServer, printDifference, type Totals } from "../../harness/checks/comparison.js";
import { splitCommand } from "../../harness/member.js";
import { foreignPrograms } from "../../harness/repository.js";
import { type Difference, ServerPair } from "./compare.js";
import { knownDifferences } from "./known-differences.js";
import type { Program } from "./operation.js";
import { randomProgram } from "./program.js";
import { Random } from "./random.js";
import { Schema } from "./schema.js";
import { shrink } from "./shrink.js";

/** Programs that share a pair of servers, one after the other; the tokens of these are simple ones, then JWTs, in turn. */
const batchSize = 250;
const shrinkAttemptsMax = 80;
const failuresMax = 10;
const seedStride = 1_000_003;

/** Runs the programs; the arguments are those of the command line. Without `--programs`, the full count. */
export async function run(args: string[]): Promise<Totals> {
  const { values } = parseArgs({
    args,
    options: {
      programs: { type: "string", default: "20000" },
      seed: { type: "string", default: "1" },
      first: { type: "string", default: "0" },
      only: { type: "string" },
      jobs: { type: "string", default: "1" },
      ours: { type: "string", default: ourServer },
      peer: { type: "string", default: join(foreignPrograms, "etcd") },
    },
  });
  const commands = { ours: splitCommand(values.ours), peer: splitCommand(values.peer) };
  const schema = await Schema.load();
  const seed = Number(values.seed);
  const first = Number(values.only ?? values.first);
  const end = values.only === undefined ? Number(values.programs) : first + 1;
  const jobs = Number(values.jobs);
  const progress = new Progress({ seed, first, end, perBatch: Math.min(batchSize, Math.ceil((end - first) / jobs)) });
  const sessions = Array.from({ length: jobs }, () => new Session(schema, commands));
  try {
    await Promise.all(sessions.map((session) => runBatches(session, progress)));
    if (values.ours !== values.peer) {
      const examples = knownDifferences.values();
      await Promise.all(sessions.map((session) => session.runExamples(examples)));
    }
  } finally {
    await Promise.all(sessions.map((session) => session.end()));
  }
  return progress.totals(sessions);
}

async function runBatches(session: Session, progress: Progress): Promise<void> {
  const { seed } = progress;
  for (let batch = progress.take(); batch !== undefined; batch = progress.take()) {
    for (let index = batch.from; index < batch.to && !progress.isHopeless; index++) {
      const program = randomProgram(new Random(seed * seedStride + index));
      if (!(await session.run(program, { index, repeat: `--seed ${seed} --only ${index}` }))) progress.failed++;
    }
    progress.done(batch);
  }
}

/** Programs of one session. */
interface Batch {
  readonly from: number;
  readonly to: number;
}

/** Hands out the programs, and tells how far they are. */
class Progress {
  readonly seed: number;
  readonly #end: number;
  readonly #perBatch: number;
  #next: number;
  /** Everything below is done. */
  #doneTo: number;
  readonly #done = new Map<number, Batch>();
  failed = 0;

  constructor({ seed, first, end, perBatch }: { seed: number; first: number; end: number; perBatch: number }) {
    this.seed = seed;
    this.#end = end;
    this.#perBatch = perBatch;
    this.#next = first;
    this.#doneTo = first;
  }

  /** So many have failed that more would tell nothing. */
  get isHopeless(): boolean {
    return this.failed >= failuresMax;
  }

  /** Undefined when all have been taken, or enough have failed. */
  take(): Batch | undefined {
    if (this.#next >= this.#end || this.isHopeless) return undefined;
    const from = this.#next;
    this.#next = Math.min(this.#end, (Math.floor(from / this.#perBatch) + 1) * this.#perBatch);
    return { from, to: this.#next };
  }

  done(batch: Batch): void {
    this.#done.set(batch.from, batch);
    for (let next = this.#done.get(this.#doneTo); next !== undefined; next = this.#done.get(this.#doneTo)) {
      this.#doneTo = next.to;
      if (next.to % batchSize === 0) console.log(`${next.to} programs of seed ${this.seed}, ${this.failed} failed`);
    }
  }

  totals(sessions: readonly Totals[]): Totals {
    const sum = (part: keyof Totals): number => sessions.reduce((total, session) => total + session[part], 0);
    return { passed: sum("passed"), failed: sum("failed") };
  }
}

class Session {
  readonly #schema: Schema;
  readonly #commands: { ours: readonly string[]; peer: readonly string[] };
  readonly #directory: string;
  #pair: ServerPair | undefined;
  /** That the pair is for. */
  #batch = 0;
  passed = 0;
  failed = 0;

  constructor(schema: Schema, commands: { ours: readonly string[]; peer: readonly string[] }) {
    this.#schema = schema;
    this.#commands = commands;
    this.#directory = mkdtempSync(join(tmpdir(), "etcd-differential-"));
    writeFileSync(this.#jwtKey, "a key that both servers have");
  }

  get #jwtKey(): string {
    return join(this.#directory, "jwt.key");
  }

  /** False when it fails. `index` is the program's, of its seed; `repeat` what runs it again. */
  async run(program: Program, { index, repeat }: { index: number; repeat: string }): Promise<boolean> {
    const batch = Math.floor(index / batchSize);
    if (batch !== this.#batch) {
      await this.close();
      this.#batch = batch;
    }
    this.#pair ??= await this.#start();
    const difference = await this.#pair.run(program);
    if (difference === undefined) {
      this.passed++;
      return true;
    }
    this.failed++;
    await this.close();
    await this.#report(program, difference, repeat);
    return false;
  }

  /** Every known difference must still be one. Sessions take them from the same iterator. */
  async runExamples(differences: Iterable<(typeof knownDifferences)[number]>): Promise<void> {
    for (const { name, example } of differences) {
      const pair = await this.#start();
      try {
        const difference = await pair.run(example);
        const isShown = difference === undefined && pair.met.has(name);
        this.passed += isShown ? 1 : 0;
        this.failed += isShown ? 0 : 1;
        if (!isShown) {
          console.log(`\n✗ the known difference "${name}" is none, or another one shows first`);
        }
      } finally {
        await pair.close();
      }
    }
  }

  async end(): Promise<void> {
    await this.close();
    rmSync(this.#directory, { recursive: true });
  }

  /** Ends the pair. */
  async close(): Promise<void> {
    await this.#pair?.close();
    this.#pair = undefined;
  }

  /** What was found is told before anything else is tried: shrinking starts servers, which can fail. */
  async #report(program: Program, found: Difference, repeat: string): Promise<void> {
    printFound(found);
    console.log(`  repeat: npm run soak -- differential ${repeat}`);
    const alone = await this.#runAlone(program);
    if (alone === undefined) {
      printProgram("fails only after the programs before it", program);
      return;
    }
    let last = alone;
    const fails = async (candidate: Program): Promise<boolean> => {
      const difference = await this.#runAlone(candidate);
      last = difference ?? last;
      return difference !== undefined;
    };
    const small = await shrink(program, { fails, attemptsMax: shrinkAttemptsMax });
    printFound((await this.#runAlone(small)) ?? last);
    printProgram("the program, shrunk", small);
  }

  /** Runs one program on servers of its own. */
  async #runAlone(program: Program): Promise<Difference | undefined> {
    const pair = await this.#start();
    try {
      return await pair.run(program);
    } finally {
      await pair.close();
    }
  }

  #start(): Promise<ServerPair> {
    return ServerPair.start(this.#schema, this.#commands, [
      ...["--bcrypt-cost", "4"],
      ...(this.#batch % 2 === 0 ? [] : ["--auth-token", `jwt,sign-method=HS256,priv-key=${this.#jwtKey},ttl=1h`]),
    ]);
  }
}

function printFound({ operation, ours, peer }: Difference): void {
  const where = operation === undefined ? "what the watchers saw" : show(operation);
  printDifference(where, JSON.stringify(ours, undefined, 1), JSON.stringify(peer, undefined, 1));
}

function printProgram(title: string, { operations }: Program): void {
  console.log(`  ${title}:`);
  for (const operation of operations) {
    console.log(`    ${show(operation)}`);
  }
}

/** An operation on one line, bytes as text. */
function show(operation: Program["operations"][number]): string {
  const text = JSON.stringify(operation, (_, value: unknown) => {
    const buffer = value as { type?: string; data?: number[] } | null;
    return buffer?.type === "Buffer" && Array.isArray(buffer.data)
      ? Buffer.from(buffer.data).toString("latin1")
      : value;
  });
  return text.length > 600 ? `${text.slice(0, 600)}… (${text.length} characters)` : text;
}

if (import.meta.filename === process.argv[1]) {
  const { passed, failed } = await run(process.argv.slice(2));
  console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = failed === 0 ? 0 : 1;
}
