import { damageAdvice } from "@etcd-ts/api";
import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import {
  badArguments,
  type Command,
  ExitCode,
  ExitError,
  flag,
  type Invocation,
  stringFlag,
  textOf,
} from "@etcd-ts/cli";
import {
  acceptRecordedDamage,
  isDamage,
  listSegments,
  objectionToDamage,
  recordedDamage,
} from "@etcd-ts/server/internal";
import { DataDirectory } from "./data-directory.js";
import type { ToolEnv } from "./tool-env.js";

type VerifyReport = Awaited<ReturnType<ToolEnv["verifyDatabase"]>>;

/** Go's etcdutl has no such command. It succeeds only if a member can start on the data. */
export function verifyCommand(env: ToolEnv): Command<Invocation> {
  return {
    name: "verify",
    short: "Checks every row in the database of a stopped member against its checksums",
    flags: [
      stringFlag("data-dir", "Path to the data directory", "", { required: true }),
      flag(
        "accept-damage",
        "Store new checksums for damaged rows, so that the member starts and serves them as they are",
      ),
    ],
    run: async ({ args, flags, io }) => {
      if (args.length > 0) throw badArguments("verify takes no arguments");
      const directory = new DataDirectory(env, flags.string("data-dir"), flags.durationMs("timeout"));
      const accepts = flags.bool("accept-damage");
      const { report, recorded } = await directory.read(async (path) => ({
        recorded: await recordedDamage(env.disk, path),
        report: await env.verifyDatabase(path, { accepts: false }),
      }));
      if (recorded !== undefined) io.out(`the member has recorded damage: ${recorded.text}\n`);
      for (const { text, record } of report.findings) io.out(`damaged: ${text}${keyOf(record)}\n`);
      const hasFindings = report.findings.length > 0;
      const isDamaged = hasFindings || recorded !== undefined;
      const refuse = (why: string): Error =>
        new ExitError(
          ExitCode.error,
          `database file ${report.path} is damaged${why}. To recover: ${damageAdvice.unknown.message}`,
        );
      if (isDamaged && !accepts) throw refuse("");
      const objection = await objectionTo(env, directory, report);
      if (objection !== undefined) {
        throw refuse(hasFindings ? `, and the damage cannot be accepted: ${objection}` : `: ${objection}`);
      }
      const accepted = !isDamaged
        ? report
        : await directory.write(async (path) => {
            // First, because rows with new checksums must not count as confirmed, even after a crash.
            await acceptRecordedDamage(env.disk, path);
            return env.verifyDatabase(path, { accepts });
          });
      if (accepted.findings.length > 0 && !accepted.isAccepted) throw refuse(", and the damage cannot be accepted");
      io.out(`${report.path}: ${conclusion(accepted)}\n`);
      if (recorded !== undefined)
        io.out("the recorded damage is accepted; the next start compares the data with the peers'\n");
    },
  };
}

/** Why a member could not start on the database, or should not, once the findings are accepted. Nothing is written. */
async function objectionTo(
  env: ToolEnv,
  directory: DataDirectory,
  { findings }: VerifyReport,
): Promise<string | undefined> {
  if (findings.some(({ isReadable }) => !isReadable)) return "whole blocks or pages are lost";
  const isIntact = findings.length === 0;
  const objection = isIntact ? undefined : await directory.read(async (path) => objectionToDamage(env, path));
  if (objection !== undefined) return objection;
  try {
    // A log that lies elsewhere is not checked.
    const withLog = (await listSegments(env.disk, directory.walDirectory)).length > 0;
    await directory.checkStart({ withLog, openDatabase: isIntact ? env.openDatabase : env.openAsAccepted });
    return undefined;
  } catch (error) {
    if (isDamage(error)) return error.finding;
    throw new Error(`a member cannot start on this data directory: ${textOf(error)}`, { cause: error });
  }
}

function conclusion({ rows, stored, isAccepted }: VerifyReport): string {
  if (isAccepted) return "the damaged rows have new checksums and will be served as they are";
  if (stored === "current") return `${rows} rows match their checksums`;
  return `${rows} rows are readable, but not verified: the release that wrote them last stores no checksums`;
}

/** The key may be what is damaged. */
function keyOf(record: Uint8Array | undefined): string {
  if (record === undefined) return "";
  try {
    return ` (key ${JSON.stringify(new TextDecoder().decode(decodeKeyValue(record).key))})`;
  } catch {
    return " (its key cannot be read)";
  }
}
