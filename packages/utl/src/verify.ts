import { decodeKeyValue } from "@etcd-ts/api/mvccpb";
import { badArguments, type Command, ExitCode, ExitError, flag, type Invocation, stringFlag } from "@etcd-ts/cli";
import { acceptRecordedDamage, type createNodeEnv, recordedDamage } from "@etcd-ts/server/internal";
import { DataDirectory } from "./data-directory.js";

type NodeEnv = ReturnType<typeof createNodeEnv>;
type VerifyReport = Awaited<ReturnType<NodeEnv["verifyDatabase"]>>;

const guide = "docs/operations/corruption.md";

/** Go's etcdutl has no such command. It makes the check that a member makes when it starts, with details. */
export function verifyCommand(env: NodeEnv): Command<Invocation> {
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
      const { report, recorded } = await directory.withDatabase(async (path) => {
        const recorded = await recordedDamage(env.disk, path);
        // Rows with new checksums must not count as confirmed, even after a crash.
        if (accepts && recorded === undefined) await acceptRecordedDamage(env.disk, path);
        const report = await env.verifyDatabase(path, { accepts });
        const passes = report.findings.length === 0 || report.isAccepted;
        if (accepts && passes && recorded !== undefined) await acceptRecordedDamage(env.disk, path);
        return { report, recorded };
      });
      if (recorded !== undefined) io.out(`the member has recorded damage: ${recorded.text}\n`);
      for (const { text, record } of report.findings) io.out(`damaged: ${text}${keyOf(record)}\n`);
      if ((report.findings.length > 0 && !report.isAccepted) || (recorded !== undefined && !accepts)) {
        throw new ExitError(ExitCode.error, `database file ${report.path} is damaged; see ${guide}`);
      }
      io.out(`${report.path}: ${conclusion(report)}\n`);
      if (recorded !== undefined)
        io.out("the recorded damage is accepted; the next start compares the data with the peers'\n");
    },
  };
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
