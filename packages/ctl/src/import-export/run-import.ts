/** `etcdctl import`: reads the file, shows the difference, and with `--apply` writes it and says how far it got. */

import { badArguments, ExitCode, ExitError, type Io } from "@etcd-ts/cli";
import { isEtcdError } from "@etcd-ts/client";
import type { Context } from "../context.js";
import { exceedsLimit } from "../transfer/batches.js";
import type { GuardedWrite } from "../transfer/cluster.js";
import { writeImport } from "../transfer/import-keys.js";
import { GrpcCluster } from "./grpc-cluster.js";
import type { ImportOptions } from "./import-options.js";
import { doneText, makePlan, type Plan, planLines } from "./import-plan.js";
import { counted, keyText, listed } from "./import-text.js";
import { withProgress } from "./progress.js";
import { readInput } from "./read-input.js";

/** No failure has this code, neither of etcdctl nor of Node, which uses 7. */
const differenceExitCode = 8;

export async function runImport({ io, connect }: Context, options: ImportOptions): Promise<void> {
  const input = await readInput(io, options);
  const connected = await connect(options.path === "-" ? refusePrompt : undefined);
  const { printer } = connected;
  printer.print({ simple: () => "" });
  const cluster = new GrpcCluster(connected);
  const plan = await makePlan(io, cluster, input, options);
  // A closed pipe ends the process at once. After `--apply | head`, the lines so far would look like changes that were made.
  const onExit = (): void => io.error("The output was closed before the difference was shown. Nothing was changed.\n");
  if (options.applies) process.once("exit", onExit);
  try {
    printer.print({
      simple: () => {
        for (const line of planLines(plan, options)) printer.out.text(`${line}\n`);
      },
    });
  } finally {
    process.off("exit", onExit);
  }
  if (plan.writes.length + plan.deletions.length === 0) return io.out("There is nothing to do.\n");
  if (options.applies) await apply(io, cluster, plan, options);
  else io.out("Nothing was changed. To make these changes, add --apply.\n");
  if (options.setsExitCode) throw new ExitError(differenceExitCode, "");
}

async function refusePrompt(): Promise<string> {
  throw badArguments("standard input holds the file, so the password cannot be asked for; set ETCDCTL_PASSWORD");
}

async function apply(io: Io, cluster: GrpcCluster, plan: Plan, { policy }: ImportOptions): Promise<void> {
  const { writes, deletions } = plan;
  const signal = io.interruption();
  cluster.interruption = signal;
  let count = 0;
  try {
    const isComplete = await withProgress(io, "Writing", (show) =>
      writeImport(cluster, writes, { policy, signal, deletions }, (doneCount) => {
        count = doneCount;
        show(count, writes.length + deletions.length);
      }),
    );
    if (!isComplete && signal.aborted) throw new ExitError(ExitCode.interrupted, "the import was interrupted");
    if (!isComplete) throw new ExitError(ExitCode.error, await conflictText(cluster));
  } catch (error) {
    io.error(`${stoppedLines(plan, count, cluster.unfinishedWrites, error).join("\n")}\n`);
    throw error;
  }
  io.out(`Done: ${doneText(plan, count)}.\n`);
}

async function conflictText(cluster: GrpcCluster): Promise<string> {
  const writes = cluster.unfinishedWrites;
  // The conflict is worth reporting even if the keys cannot be read again.
  const currents = await cluster.getAll(writes.map(({ key }) => key)).catch(() => undefined);
  const changed = writes.filter(
    ({ modRevision }, at) => currents !== undefined && (currents[at]?.modRevision ?? 0) !== modRevision,
  );
  return `another client has changed ${listed(changed.map(({ key }) => keyText(key))) || "a key"} since the comparison`;
}

function stoppedLines(
  plan: Plan,
  count: number,
  unfinished: readonly GuardedWrite[],
  error: unknown,
): readonly string[] {
  const changes = [...plan.writes, ...plan.deletions];
  const lines = [`Stopped after ${count} of ${counted(changes.length, "change")}: ${doneText(plan, count)}.`];
  const lastDone = changes[count - 1];
  if (lastDone !== undefined) lines.push(`The listed changes were made up to and including ${keyText(lastDone.key)}.`);
  const [first, last] = [unfinished[0], unfinished.at(-1)];
  if (isEtcdError(error) && first !== undefined && last !== undefined) {
    const keys =
      first === last
        ? keyText(first.key)
        : `the ${unfinished.length} keys from ${keyText(first.key)} to ${keyText(last.key)}`;
    lines.push(
      `The transaction for ${keys} ${error.outcome === "notDone" ? "was refused" : "may or may not have been applied"}.`,
    );
    if (exceedsLimit(error)) {
      lines.push(
        `Its value has ${first.value?.length ?? 0} bytes, and the guard needs room for the key a second time. Raise --max-request-bytes of the members, and above 2 MiB also that of etcdctl.`,
      );
    }
  }
  return [...lines, "Run the import again to see what still differs."];
}
