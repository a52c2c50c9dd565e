/**
 * Runs etcd's own tests, those of the Go module go.etcd.io/etcd/tests/v3, with our programs in the place of some of
 * etcd's. `tests/interop/build.sh common.test e2e.test` compiles them.
 *
 * They start their clusters at fixed ports. So each test function gets a network of its own, and what it has started
 * ends with it: Linux namespaces, which root may make, and anybody where the system lets him.
 */

import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { foreignPrograms, repository } from "../../../harness/repository.js";

/** Which programs are ours: none, `etcd`, or `etcdctl` and `etcdutl`. */
export type Side = "go" | "server" | "client";

export interface Outcome {
  readonly result: "passed" | "skipped" | "failed";
  readonly seconds: number;
  /** All that the test and its processes wrote. */
  readonly output: string;
}

const ours: Readonly<Record<Side, readonly string[]>> = { go: [], server: ["etcd"], client: ["etcdctl", "etcdutl"] };
const compiled = join(foreignPrograms, "etcd-tests");
const timeoutSeconds = 500;
const running = new Set<ChildProcess>();

process.once("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});
for (const signal of ["SIGINT", "SIGTERM"] as const) process.once(signal, () => process.exit(1));

export class TestPackage {
  readonly #program: string;
  /** Laid out as the tests expect it: they look for certificates in `../fixtures`. */
  readonly #directory: string;
  readonly #workingDirectory: string;

  /** `name` is the package's, e.g. "common". */
  constructor(name: string) {
    this.#program = join(compiled, `${name}.test`);
    this.#directory = mkdtempSync(join(tmpdir(), "etcd-tests-"));
    this.#workingDirectory = join(this.#directory, name);
    mkdirSync(this.#workingDirectory);
    symlinkSync(join(compiled, "fixtures"), join(this.#directory, "fixtures"));
    for (const [side, programs] of Object.entries(ours)) {
      mkdirSync(join(this.#directory, side));
      for (const program of ["etcd", "etcdctl", "etcdutl"]) {
        const from = programs.includes(program) ? join(repository, "bin") : foreignPrograms;
        symlinkSync(join(from, program), join(this.#directory, side, program));
      }
      // The tests of upgrades skip themselves unless `build.sh 3.6` has made it. Other packages would repeat every test with it.
      const lastRelease = join(this.#directory, side, "etcd-last-release");
      if (name === "e2e") symlinkSync(join(foreignPrograms, "etcd-3.6"), lastRelease);
    }
  }

  /** The names of its test functions. */
  functions(): string[] {
    const lines = execFileSync(this.#program, ["-test.list", "."], { cwd: this.#workingDirectory, encoding: "utf8" });
    return lines.split("\n").filter((line) => line.startsWith("Test"));
  }

  async run(name: string, side: Side): Promise<Outcome> {
    const startedAt = performance.now();
    const output = await inNamespace(
      [
        ...[this.#program, "-test.v", "-test.run", `^${name}$`, "-test.timeout", `${timeoutSeconds}s`],
        ...["-bin-dir", join(this.#directory, side)],
      ],
      { cwd: this.#workingDirectory, env: { ...process.env, TMPDIR: this.#directory } },
    );
    // Not by the exit code, which tells of the package's own leaks too.
    const verdict = new RegExp(`^--- (PASS|SKIP): ${name} `, "m").exec(output)?.[1];
    const result = verdict === "PASS" ? "passed" : verdict === "SKIP" ? "skipped" : "failed";
    return { result, seconds: Math.round((performance.now() - startedAt) / 1000), output };
  }

  close(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

/** What the command wrote until it ended. */
function inNamespace(
  command: readonly string[],
  options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv },
): Promise<string> {
  const root = process.getuid?.() === 0 ? [] : ["--map-root-user"];
  const namespaces = [...root, "--net", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const start = ["sh", "-c", 'ip link set lo up && exec "$@"', "sh"];
  return new Promise((resolve, reject) => {
    const child = spawn("unshare", [...namespaces, ...start, ...command], {
      ...options,
      stdio: ["ignore", "pipe", "pipe"],
    });
    running.add(child);
    const chunks: Buffer[] = [];
    child.stdout.on("data", (chunk: Buffer) => chunks.push(chunk));
    child.stderr.on("data", (chunk: Buffer) => chunks.push(chunk));
    child.once("error", reject);
    child.once("close", () => {
      running.delete(child);
      resolve(Buffer.concat(chunks).toString());
    });
  });
}
