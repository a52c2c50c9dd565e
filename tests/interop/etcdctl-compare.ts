/**
 * Runs the same session twice and compares what the tools print and how they exit: stock etcdctl against our member and
 * against Go etcd, or with `--our-tools` our etcdctl and etcdutl and the stock ones, each against a Go etcd of its own.
 * Ids, times, sizes and raft's numbers are made equal first.
 *
 *   node build/tests/interop/etcdctl-compare.js [--ours CMD] [--peer CMD] [--etcdctl CMD]... [--our-tools]
 *     [--part NAME]... [--jobs 1]
 *
 * `--etcdctl` may be repeated: the session runs once with each. What Go's client library logs is compared where both
 * sides use it; of our tools only why no server could be reached.
 */

import { spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { parseArgs } from "node:util";
import { Authority } from "../../harness/certificates/authority.js";
import { ourServer, printDifference, type Totals } from "../../harness/checks/comparison.js";
import { type CertificateFiles, Member, splitCommand } from "../../harness/member.js";
import { foreignPrograms, repository } from "../../harness/repository.js";
import { sessionParts } from "./etcdctl-script.js";
import type { Part, Step } from "./etcdctl-steps.js";
import { settingsParts } from "./settings-script.js";
import { toolParts } from "./tools-script.js";

interface Side {
  readonly member: Member;
  readonly tools: Tools;
  /** For what is done while a command runs: its order counts, and not the tool. */
  readonly stockEtcdctl: readonly string[];
  readonly captured: Map<string, string>;
}

interface Outcome {
  readonly stdout: string;
  readonly stderr: string;
  readonly exit: string;
}

const commandTimeoutMs = 20_000;
const hangTimeoutMs = 2_000;
/** A command that watches nothing is compared all the same. */
const watcherTimeoutMs = 10_000;
/** What Go's client library logs is not compared. */
let withoutLogs = false;
/** How long a command must have been silent before it is interrupted. */
const quietMs = 250;

/** Runs the comparison; the arguments are those of the command line. Prints every difference. */
export async function run(args: string[]): Promise<Totals> {
  const { values } = parseArgs({
    args,
    options: {
      ours: { type: "string" },
      peer: { type: "string", default: join(foreignPrograms, "etcd") },
      etcdctl: { type: "string", multiple: true },
      "our-tools": { type: "boolean", default: false },
      part: { type: "string", multiple: true, default: [] },
      jobs: { type: "string", default: "1" },
    },
  });
  const debian = join(foreignPrograms, "debian", "etcdctl");
  const ourTools = values["our-tools"];
  const others = existsSync(debian) && !ourTools ? [debian] : [];
  const programs = values.etcdctl ?? [join(foreignPrograms, "etcdctl"), ...others];
  const server = values.ours ?? (ourTools ? values.peer : ourServer);
  const totals = { passed: 0, failed: 0 };
  withoutLogs = ourTools;
  const comparisons = programs.flatMap((program) =>
    [...sessionParts, ...settingsParts, ...toolParts]
      .filter((part) => (values.part.length > 0 ? values.part.includes(part.name) : part.isLong !== true))
      .filter((part) => part.ofTools !== true || ourTools)
      .map((part) => ({ program, part })),
  );
  const work = async (): Promise<void> => {
    for (let next = comparisons.shift(); next !== undefined; next = comparisons.shift()) {
      const { program, part } = next;
      const peer = { server: values.peer, etcdctl: program, tools: { etcdctl: [program], etcdutl: [stockEtcdutl] } };
      const tools = ourTools ? { etcdctl: ourTool("etcdctl"), etcdutl: ourTool("etcdutl") } : peer.tools;
      await comparePart(part, { server, etcdctl: program, tools }, peer, totals);
    }
  };
  await Promise.all(Array.from({ length: Number(values.jobs) }, work));
  return totals;
}

function areEqual(ours: string, peer: string): boolean {
  // Go's tools end some mistakes with a panic; ours say what is wrong.
  if (peer.includes("TRACE") && !ours.includes("TRACE")) return true;
  // Go's client does not always know why there was no connection when the time is up.
  return ours === peer || (!peer.includes(unreachable) && ours.replace(/^logged .*\n/m, "") === peer);
}

const unreachable = "connection error: desc =";

interface Tools {
  readonly etcdctl: readonly string[];
  readonly etcdutl: readonly string[];
}

interface Programs {
  readonly server: string;
  /** The stock one. */
  readonly etcdctl: string;
  readonly tools: Tools;
}

const stockEtcdutl = join(foreignPrograms, "etcdutl");

function ourTool(name: string): readonly string[] {
  return [process.execPath, join(repository, "bin", name)];
}

async function comparePart(part: Part, ours: Programs, peer: Programs, totals: { passed: number; failed: number }) {
  const own = { passed: 0, failed: 0 };
  const certificates = part.hasTls === true ? new Certificates() : undefined;
  const sides = [await startSide(part, ours, certificates), await startSide(part, peer, certificates)] as const;
  try {
    for (const step of part.steps) {
      const [a, b] = await Promise.all(sides.map((side) => runStep(step, side)));
      if (step.isSetUp === true) continue;
      const [shownA, shownB] = [show(a, sides[0]), show(b, sides[1])];
      const isEqual = step.differs === true && withoutLogs ? shownA !== shownB : areEqual(shownA, shownB);
      if (isEqual && (b?.exit !== "timeout" || step.mayHang === true)) {
        own.passed++;
      } else {
        own.failed++;
        const input = step.stdin === undefined ? "" : ` <<< ${JSON.stringify(step.stdin.slice(0, 200))}`;
        const tool = step.tool === "etcdutl" ? stockEtcdutl : peer.etcdctl;
        printDifference(`${part.name}: ${tool} ${step.args.join(" ")}${input}`, shownA, shownB);
      }
    }
  } finally {
    await Promise.all(sides.map((side) => side.member.close()));
    certificates?.remove();
  }
  totals.passed += own.passed;
  totals.failed += own.failed;
  console.log(`${part.name} (${relative(repository, peer.etcdctl)}): ${own.passed} equal, ${own.failed} not`);
}

/** Of a server that asks clients for theirs, and of somebody it does not know. */
class Certificates {
  readonly #directory = mkdtempSync(join(tmpdir(), "etcd-certificates-"));
  readonly #authority = new Authority(this.#directory, "ca");
  readonly server: CertificateFiles = this.#authority.sign("server");
  readonly flags: readonly string[] = ["--client-cert-auth", "--trusted-ca-file", this.#authority.certificate];
  readonly names: readonly (readonly [string, string])[];

  constructor() {
    const client = this.#authority.sign("client");
    const stranger = new Authority(this.#directory, "other-ca");
    const other = stranger.sign("other");
    this.names = [
      ...([
        ["CA", this.#authority.certificate],
        ["CERT", client.certificate],
        ["KEY", client.key],
      ] as const),
      ...([
        ["OTHERCA", stranger.certificate],
        ["OTHERCERT", other.certificate],
        ["OTHERKEY", other.key],
      ] as const),
    ];
  }

  remove(): void {
    rmSync(this.#directory, { recursive: true, force: true });
  }
}

async function startSide(part: Part, programs: Programs, certificates: Certificates | undefined): Promise<Side> {
  const member = await Member.start({
    // The name is printed by "member list".
    name: "m",
    command: splitCommand(programs.server),
    flags: [...(part.flags ?? []), ...(certificates?.flags ?? [])],
    ...(certificates === undefined ? {} : { tls: certificates.server }),
  });
  const captured = new Map([
    ...(certificates?.names ?? []),
    ["DIRECTORY", member.directory],
    ["ENDPOINT", member.endpoint],
    ["PORT", member.endpoint.replace(/^.*:/, "")],
  ]);
  return { member, tools: programs.tools, stockEtcdctl: [programs.etcdctl], captured };
}

async function runStep(step: Step, side: Side): Promise<Outcome> {
  // The server may not know yet that the last one has gone.
  if (step.until?.during !== undefined) await untilWatched(side, (watchers) => watchers === 0);
  const run = (): Promise<Outcome> => runTool(side, side.tools[step.tool ?? "etcdctl"], step.args, step);
  let outcome = await run();
  const deadlineMs = performance.now() + commandTimeoutMs;
  while (step.settled?.test(outcome.stdout) === false) {
    if (performance.now() > deadlineMs) throw new Error(`${step.args.join(" ")} never prints ${step.settled}`);
    outcome = await run();
  }
  if (step.capture !== undefined) {
    const value = step.capture.pattern.exec(outcome.stdout)?.[1];
    side.captured.set(step.capture.name, value ?? `no-${step.capture.name}`);
  }
  return outcome;
}

function runTool(
  side: Side,
  [program, ...first]: readonly string[],
  args: readonly string[],
  step: Omit<Step, "args">,
): Promise<Outcome> {
  const replace = (text: string) => text.replace(/\$([A-Z][A-Z0-9]*)/g, (all, name) => side.captured.get(name) ?? all);
  return new Promise((resolve, reject) => {
    const child = spawn(program ?? "", [...first, ...args.map(replace)], {
      env: {
        PATH: process.env["PATH"],
        ETCDCTL_API: "3",
        // Given twice, flag and variable, would be refused.
        ...(args.some((arg) => arg.startsWith("--endpoints")) ? {} : { ETCDCTL_ENDPOINTS: side.member.endpoint }),
        ...Object.fromEntries(Object.entries(step.environment ?? {}).map(([name, value]) => [name, replace(value)])),
      },
      stdio: ["pipe", "pipe", "pipe"],
    });
    const stdout: Buffer[] = [];
    let stderr = "";
    let isTimeout = false;
    const timer = setTimeout(
      async () => {
        if (step.killedAfter !== undefined) await untilPrinted(side, step.killedAfter.split(" ")).catch(reject);
        isTimeout = true;
        child.kill("SIGKILL");
      },
      step.mayHang === true ? hangTimeoutMs : commandTimeoutMs,
    );
    let quiet: ReturnType<typeof setTimeout> | undefined;
    child.stdout.on("data", (chunk: Buffer) => {
      stdout.push(chunk);
      if (step.until?.output.test(Buffer.concat(stdout).toString()) === true) {
        // etcdctl writes an event in several pieces.
        clearTimeout(quiet);
        quiet = setTimeout(() => child.kill("SIGINT"), quietMs);
      }
    });
    child.stderr.on("data", (chunk: Buffer) => {
      stderr += chunk.toString();
    });
    child.on("error", reject);
    child.on("close", (code, signal) => {
      clearTimeout(timer);
      clearTimeout(quiet);
      const exit = isTimeout ? "timeout" : String(code ?? signal);
      const outcome = {
        stdout: render(Buffer.concat(stdout), step),
        stderr: normalizeText(withoutLogs ? dropLogs(withoutGrpcLog(stderr)) : likeOurs(withoutGrpcLog(stderr)), step),
        exit,
      };
      // What goes on beside it must not reach into the next step.
      during.then(() => resolve(outcome), reject);
    });
    // A command that fails early closes its input.
    child.stdin.on("error", () => {});
    child.stdin.write(step.stdin ?? "");
    if (step.until === undefined) child.stdin.end();
    const during = runDuring(side, step.until?.during ?? []);
    during.catch(reject);
  });
}

/** Makes the steps that the running command is to see, once the server has its watcher. */
async function runDuring(side: Side, during: readonly (readonly string[])[]): Promise<void> {
  if (during.length === 0) {
    return;
  }
  await untilWatched(side, (watchers) => watchers > 0);
  for (const args of during) {
    await runTool(side, side.stockEtcdctl, args, {});
  }
}

async function untilPrinted(side: Side, args: readonly string[]): Promise<void> {
  for (const deadlineMs = performance.now() + commandTimeoutMs; performance.now() < deadlineMs;) {
    if ((await runTool(side, side.stockEtcdctl, args, {})).stdout !== "") return;
  }
  throw new Error(`etcdctl ${args.join(" ")} has printed nothing within ${commandTimeoutMs} ms`);
}

async function untilWatched(side: Side, isReached: (watchers: number) => boolean): Promise<void> {
  for (const deadlineMs = performance.now() + watcherTimeoutMs; performance.now() < deadlineMs;) {
    const metrics = (await side.member.get("/metrics"))?.body ?? "";
    if (isReached(Number(/^etcd_debugging_mvcc_watcher_total (\S+)$/m.exec(metrics)?.[1] ?? 0))) return;
  }
}

function render(stdout: Buffer, step: Omit<Step, "args">): string {
  switch (step.output) {
    case "ignored":
      return stdout.length > 0 ? "(some output)" : "";
    case "protobuf":
      return withoutHeader(stdout);
    case "usage":
      return normalizeText(usageOf(stdout.toString()), step);
    default:
      return normalizeText(stdout.toString(), step);
  }
}

/** Flags of `make-mirror`, `put` and `snapshot restore` that Go's lack. */
const addedFlags =
  /^(?: +--(?:checkpoint-key|prune|leases) | *--ttl\s| *--for-go\s| *--at-least\s| *--.*a directory or URL of backups).*\n/gm;

function usageOf(help: string): string {
  return (
    help
      .replace(addedFlags, "")
      // Go's help for `lease keep-alive --once` has a package's name in place of a verb.
      .replace("cobrautl.Exits", "exits")
      .replace(/^[\s\S]*?(?=^Usage:)/m, "")
      .replace(/^Examples:[\s\S]*?(?=^(Available Commands|Flags):)/m, "")
  );
}

/** Drops the response header, field 1, and shows the rest as hex. Of leases there is the header alone: drops its ids. */
function withoutHeader(bytes: Buffer): string {
  if (bytes[0] === 0x0a) return bytes.subarray(2 + (bytes[1] ?? 0)).toString("hex");
  let start = 0;
  for (const tag of [0x08, 0x10]) {
    if (bytes[start] === tag) start = 1 + bytes.findIndex((byte, i) => i > start && byte < 0x80);
  }
  return bytes.subarray(start).toString("hex");
}

/** What our tools have besides: in help and in completions. */
const ownCommands =
  /^[ \t]*(?:(?:backup|doctor|export|import|quota|replace|space|top)|(?:backup|cert|convert|doctor|dump|export|import|quota|replace|restore|salvage|save|space|status|top|verify)\s+\S.* (?:\(runs etcdutl\)|Go etcd starts from|as text|prefix as JSON|or \.env file|etcdctl for a running one|backup in a directory|keeps the quorum|live keys and history|rate limit related commands|lagging watchers|what to do|against its checksums|lists what is lost|certificates of a cluster))\n/gm;

/** `--debug` lets the gRPC library speak, below the settings. */
function withoutGrpcLog(text: string): string {
  return text.replace(/^\d{4}\/.* (INFO|WARNING): [\s\S]*/m, "");
}

/**
 * Our server closes the connection where Go's sends a TLS alert first, as docs/reference/differences.md says; what the client meets then
 * is chance.
 */
function likeOurs(text: string): string {
  return text.replace(
    /latest balancer error: (connection error: desc = \\"error reading server preface|write tcp).*/g,
    "refused",
  );
}

/** Keeps of the lines of the log only why no server could be reached, and what ends the program. */
function dropLogs(text: string): string {
  // Ours hide the secrets among the settings that `--debug` tells.
  if (/^ETCDCTL_\w+=/m.test(text)) {
    return text
      .replace(/^\{"level":"warn".*\n/gm, "")
      .replace(/^(\w+(?:PASSWORD|TOKEN)=|\w+USER=\w+:).+/gm, "$1SECRET");
  }
  return (
    text
      .replace(/^\{"level":"(?:warn|info)"(?!.*connection error).*\n/gm, "")
      .replace(/^\{"level":.*?("(?:error|environment-variable)":"(?:[^"\\]|\\.)*").*\n/gm, "logged $1\n")
      // etcdutl complains twice.
      .replace(/^(Error: .*\n)([\s\S]*)\1$/, "$1$2")
      // Its log, and what stty says where there is no terminal.
      .replace(/^(\d{4}-\d\d-\d\dT\S+\t(?:info|warn)\t|stty: ).*\n/gm, "")
  );
}

function normalizeText(text: string, step: Omit<Step, "args">): string {
  let result = text
    .replace(ownCommands, "")
    .replace(/^etcd-ts version: .*\n/m, "")
    // Our restore says which revision the cluster gets, and its help says how that is chosen.
    .replace(/^(?:When its members start, the|The) new cluster .*\n/m, "")
    .replace("; 0 keeps it and all history. Without this flag, the clock decides", "")
    .replace("disallowed if it is 0", "disallowed otherwise")
    .replace(addedFlags, "")
    // Addresses in the trace of a panicking etcdctl.
    .replace(/goroutine 1 \[running\][\s\S]*/, "TRACE")
    .replace(/"ts":("[^"]*"|[0-9.]+)/g, '"ts":TIME')
    .replace(/"size":"[^"]*"/g, '"size":SIZE')
    .replace(/\d{4}[-/]\d\d[-/]\d\d[ T]\d\d:\d\d:\d\d\S*/g, "TIME")
    .replace(/etcd-endpoints:\/\/0x[0-9a-f]+|endpoint:\/\/client-[0-9a-f-]+/g, "ENDPOINTS")
    .replace(/"caller":"[^"]*"/g, '"caller":CALLER')
    .replace(/"?raft_?term"?( ?: ?)\d+/gi, "RAFTTERM$1N")
    .replace(/took(":"?|: | = |\s)[0-9.]+(ns|µs|ms|s)?/gi, "took TIME")
    .replace(/\/tmp\/etcd-[\w-]+/g, "DIRECTORY")
    .replace(/127\.0\.0\.1:\d{4,5}/g, "ENDPOINT")
    .replace(/preface: connection reset by peer/g, "preface: EOF")
    .replace(/remaining\(\d+s\)/g, "remaining(N)")
    .replace(/("ttl"|"TTL") ?: ?\d+/g, "$1 : N")
    .replace(/\b(?:[0-9a-f]{13,16}|\d{15,20})\b/g, "ID");
  if (step.numbers === "ignored") {
    result = result
      .replace(/(^|│ )[0-9a-f]{6,8}(?=, | │)/gm, "$1HASH")
      .replace(/\b\d+(\.\d+)? ?([kMGT]i?)?B\b/g, "SIZE")
      .replace(/[0-9.]+%/g, "N%")
      .replace(/\b[0-9.]+(ns|µs|ms|s)\b/g, "TIME")
      .replace(/(?<![.\d])\d+(?![.\d])/g, "N");
  }
  // Tables are as wide as the ids they hold.
  return result.replace(/[-─]{3,}/g, "---").replace(/ +/g, " ");
}

function show(outcome: Outcome | undefined, side: Side): string {
  if (outcome === undefined) {
    throw new Error("a step has no outcome");
  }
  let text = `exit ${outcome.exit}\n--- stdout\n${outcome.stdout}\n--- stderr\n${outcome.stderr}`;
  for (const [name, value] of side.captured) {
    text = text.replace(wholeWord(value), () => name);
  }
  return text;
}

/** The digits of a port are a part of some hashes as well. */
function wholeWord(value: string): RegExp {
  return new RegExp(`(?<!\\w)${value.replace(/[^\w\s]/g, "\\$&")}(?!\\w)`, "g");
}

if (import.meta.filename === process.argv[1]) {
  const { passed, failed } = await run(process.argv.slice(2));
  console.log(`${passed} passed, ${failed} failed`);
  process.exitCode = failed === 0 ? 0 : 1;
}
