import { badArguments, type Command, ExitError, type FlagValues, type Invocation, stringFlag } from "@etcd-ts/cli";
import { decodeTextFile, type MemberConfig, type SalvageFinding, salvage } from "@etcd-ts/server/internal";
import { directoriesOf } from "./data-directory.js";
import { bytesText } from "./message-text.js";
import { parentOf, type ToolEnv } from "./tool-env.js";

/** Revisions are exact up to 2^53. */
const bumpRevisionMax = 2 ** 50;
/** bcrypt's limit. */
const passwordBytesMax = 72;
/** The snapshot is written, but a script must not go on to restore it unread. */
const incompleteExitCode = 3;

/** Go's etcdutl has no such command. */
export function salvageCommand(env: ToolEnv): Command<Invocation> {
  return {
    name: "salvage",
    usage: "<filename> --data-dir {data dir} [--data-dir {data dir of another member}]...",
    short: "Saves a snapshot of what is intact in damaged data directories, and lists what is lost",
    flags: [
      {
        name: "data-dir",
        type: "strings",
        takesPaths: true,
        default: "",
        required: true,
        help: "Data directories of stopped members of one cluster, in any order",
      },
      {
        name: "wal-dir",
        type: "strings",
        takesPaths: true,
        default: "",
        help: "Their WAL directories in the same order, if those lie elsewhere",
      },
      {
        name: "bump-revision",
        type: "uint",
        default: "0",
        help: "How much to increase the latest revision. Without this flag, the clock decides",
      },
      stringFlag("root-password-file", "File with a new password for the user root, used only if that user is lost"),
    ],
    run: (invocation) => run(env, invocation),
  };
}

async function run(env: ToolEnv, { args, flags, io }: Invocation): Promise<void> {
  const [file] = args;
  if (file === undefined || args.length > 1) throw badArguments("salvage expects one argument, the snapshot to write");
  if (file === "-") throw badArguments("salvage prints its report, and cannot write the snapshot to standard output");
  const bumpRevision = flags.has("bump-revision") ? flags.number("bump-revision") : undefined;
  if (bumpRevision !== undefined && (bumpRevision < 1 || bumpRevision > bumpRevisionMax)) {
    throw badArguments(`--bump-revision must be between 1 and ${bumpRevisionMax}`);
  }
  const [dataDirs, walDirs] = [await pathsIn(env, flags, "data-dir"), await pathsIn(env, flags, "wal-dir")];
  const directories = directoriesIn(dataDirs, walDirs);
  const source = [...dataDirs, ...walDirs].find((path) => env.isInside(file, path));
  if (source !== undefined) throw badArguments(`${file} lies in ${source}, which salvage must not change`);
  if (await env.disk.exists(file)) throw new Error(`${file} exists`);
  if (!(await env.disk.exists(parentOf(file)))) throw new Error(`stat ${parentOf(file)}: no such file or directory`);
  const rootPassword = await passwordIn(env, flags.string("root-password-file"));
  const counts = { recovered: 0, lost: 0, uncertain: 0, warning: 0 };
  const onFinding = ({ kind, parts }: SalvageFinding): void => {
    counts[kind]++;
    io.out(`${kind}: ${parts.map((part) => (typeof part === "string" ? part : bytesText(part))).join("")}\n`);
  };
  const { keys, revision, appliedEntries, isAuthEnabled } = await env.withScratch(
    [parentOf(file)],
    (scratchDirectory) => salvage(env, { directories, file, scratchDirectory, bumpRevision, rootPassword, onFinding }),
  );
  io.out(
    `Snapshot saved at ${file}: ${keys} keys, revision ${revision}, ${appliedEntries} entries applied from the log.\n`,
  );
  io.out(`Authentication is ${isAuthEnabled ? "on" : "off"}. The history before that revision is compacted.\n`);
  if (counts.lost + counts.uncertain === 0) {
    return io.out(counts.warning === 0 ? "Nothing is lost.\n" : "No loss was found, but see the warnings above.\n");
  }
  io.out(`The list above has ${counts.lost} lost and ${counts.uncertain} uncertain items.\n`);
  if (counts.uncertain > 0) {
    io.out(
      "An uncertain key may have an older or wrong value, lease, version or revision, or may have been deleted. Check each before clients use it.\n",
    );
  }
  throw new ExitError(incompleteExitCode, "");
}

/** A value is a list with commas, unless it is a path that exists. */
async function pathsIn({ disk }: ToolEnv, flags: FlagValues, name: string): Promise<readonly string[]> {
  if (flags.string(name) === "") return [];
  const paths: string[] = [];
  for (const value of flags.occurrences(name)) {
    // A list may be too long for a file name, which is an error of its own.
    const isPath = await disk.exists(value).catch(() => false);
    paths.push(...(isPath ? [value] : value.split(",")));
  }
  return paths;
}

function directoriesIn(dataDirs: readonly string[], walDirs: readonly string[]): readonly MemberConfig[] {
  if (dataDirs.length === 0 || [...dataDirs, ...walDirs].includes(""))
    throw badArguments("a directory's name is empty");
  if (walDirs.length > 0 && walDirs.length !== dataDirs.length) {
    throw badArguments("give one --wal-dir for each --data-dir, or none");
  }
  return dataDirs.map((dataDir, at) => directoriesOf(dataDir, walDirs[at]));
}

/** Returns the file's first line. */
async function passwordIn({ disk }: ToolEnv, path: string): Promise<Uint8Array | undefined> {
  if (path === "") return undefined;
  const bytes = await disk.readFile(path);
  if (bytes === undefined) throw new Error(`open ${path}: no such file or directory`);
  const text = decodeTextFile(bytes, (why) => {
    throw badArguments(`cannot use --root-password-file ${path}: ${why}`);
  });
  const password = new TextEncoder().encode(text.replace(/[\r\n].*/s, ""));
  if (password.length > 0 && password.length <= passwordBytesMax) return password;
  throw badArguments(`the first line of ${path} must be a password of 1 to ${passwordBytesMax} bytes`);
}
