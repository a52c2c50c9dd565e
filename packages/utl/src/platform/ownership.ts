/**
 * Keeps the owner and mode of a data directory's files when another user, mostly root, runs a command on it. A file that
 * replaces another takes that one's; any other new file or directory takes the owner of the directory that it lies in.
 */

import {
  closeSync,
  constants,
  existsSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  linkSync,
  lstatSync,
  openSync,
  readdirSync,
  type Stats,
  statSync,
  unlinkSync,
} from "node:fs";
import { dirname, join } from "node:path";

/** The deepest file of a data directory is member/snap/SCRATCH/data.mdb. */
const depthMax = 4;
/** What the commands create or replace directly in a data directory or a WAL directory; other names are left alone. */
const topLevelName = /^(member|RUN_etcdutl_.*|.*\.wal(\.broken)?|\d+\.tmp)$/;
const modeBits = 0o7777;

type Attributes = Pick<Stats, "uid" | "gid" | "mode">;

export class Ownership {
  readonly #roots: readonly string[];
  /** What was there at first, by path. */
  readonly #before = new Map<string, Stats>();
  /** The same by `roleOf`. */
  readonly #roles = new Map<string, Stats>();

  /** Notes what the directories hold now. They need not exist. */
  constructor(roots: readonly string[]) {
    this.#roots = roots;
    this.#walk((path, stats) => {
      this.#before.set(path, stats);
      const role = roleOf(path, stats);
      // What a killed command of this user has left behind is the last choice as a model.
      if (!this.#roles.has(role) || stats.uid !== process.geteuid?.()) this.#roles.set(role, stats);
    });
  }

  /** Gives everything that this process has created since then its owner and mode. Throws when that is not permitted. */
  restore(): void {
    this.#walk((path, stats) => {
      const earlier = this.#before.get(path);
      // A new file may have the inode of the one that it replaces, so an old one is known by its attributes.
      if (stats.uid !== process.geteuid?.() || (earlier !== undefined && isSame(earlier, stats))) return;
      const { uid, gid } = statSync(dirname(path));
      const wanted = this.#roles.get(roleOf(path, stats)) ?? { uid, gid, mode: stats.mode };
      if (!isSame(wanted, stats)) withOneName(path, stats, () => apply(path, wanted));
    });
  }

  /** Parents first. Symbolic links below a root are not followed. */
  #walk(visit: (path: string, stats: Stats) => void): void {
    const walk = (directory: string, depth: number): void => {
      for (const name of namesIn(directory)) {
        if (depth === 1 && !topLevelName.test(name)) continue;
        const path = join(directory, name);
        const stats = lstatSync(path, { throwIfNoEntry: false });
        if (stats === undefined || !(stats.isFile() || stats.isDirectory())) continue;
        visit(path, stats);
        if (stats.isDirectory() && depth < depthMax) walk(path, depth + 1);
      }
    };
    for (const root of this.#roots) walk(root, 1);
  }
}

/** Equal for a file and the one that it replaces: databases are numbered, and temporary files are renamed. */
function roleOf(path: string, stats: Stats): string {
  const role = path
    .replace(/\/lmdb-\d+(?=\/[^/]+$|$)/, "/lmdb")
    .replace(/\/CURRENT\.tmp$/, "/CURRENT")
    .replace(/\/snap\/(db|converted)(\.part)?$/, "/lmdb/data.mdb");
  return stats.isDirectory() ? `${role}/` : role;
}

function isSame(a: Attributes, b: Attributes): boolean {
  return a.uid === b.uid && a.gid === b.gid && (a.mode & modeBits) === (b.mode & modeBits);
}

/** `apply` leaves a file with several names alone, and a member's database has a second one in member/snap/db. */
function withOneName(path: string, { ino }: Stats, work: () => void): void {
  const link = path.replace(/\/lmdb-\d+\/data\.mdb$/, "/snap/db/data.mdb");
  if (link === path || !existsSync(link) || lstatSync(link).ino !== ino) return work();
  unlinkSync(link);
  try {
    work();
  } finally {
    linkSync(path, link);
  }
}

/** Through a descriptor, so that a link which the directory's owner puts there cannot redirect it. */
function apply(path: string, { uid, gid, mode }: Attributes): void {
  let fd: number | undefined;
  try {
    fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    const stats = fstatSync(fd);
    if (stats.isFile() && stats.nlink > 1) return;
    fchmodSync(fd, mode & modeBits);
    // Only root can give a file away. Another user can share it with a group of theirs.
    if (process.geteuid?.() === 0) fchownSync(fd, uid, gid);
    else if (process.getgroups?.().includes(gid)) fchownSync(fd, stats.uid, gid);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return;
    const reason = error instanceof Error ? error.message : String(error);
    throw new Error(`cannot give ${path} the owner ${uid}:${gid} and its mode: ${reason}`, { cause: error });
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** None when there is no such directory, or it cannot be read: the command reports that. */
function namesIn(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch {
    return [];
  }
}
