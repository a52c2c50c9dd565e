/** A member whose data directory is a small tmpfs in a mount namespace of its own, which ends with it. Needs root. */

import { closeSync, mkdirSync, mkdtempSync, openSync, readdirSync, rmSync, statfsSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Member, type MemberOptions } from "../member.js";
import { repository } from "../repository.js";

export interface SmallVolumeOptions extends Pick<MemberOptions, "environment" | "flags" | "onLog" | "peerPort"> {
  readonly name?: string;
  readonly mebibytes: number;
  /** The size of a file `filler` that the volume has from the beginning. */
  readonly fillerMebibytes?: number;
  /** By default the WAL has a disk of its own. */
  readonly holdsWal?: boolean;
}

/** The volume of a member as this process reaches it. */
function volumeOf({ pid, dataDirectory }: Member): string {
  return `/proc/${pid}/root${dirname(dataDirectory)}`;
}

export function removeFiller(member: Member): void {
  rmSync(join(volumeOf(member), "filler"), { force: true });
}

export class SmallVolume {
  readonly member: Member;
  readonly #directory: string;

  private constructor(member: Member, directory: string) {
    this.member = member;
    this.#directory = directory;
  }

  static async start({
    mebibytes,
    fillerMebibytes = 0,
    holdsWal,
    flags = [],
    ...options
  }: SmallVolumeOptions): Promise<SmallVolume> {
    const directory = mkdtempSync(join(tmpdir(), "etcd-volume-"));
    const volume = join(directory, "volume");
    mkdirSync(volume);
    const mount = `mount -t tmpfs -o size=${mebibytes}m tmpfs "$0" && head -c ${fillerMebibytes}M /dev/zero >"$0/filler" && exec "$@"`;
    try {
      const member = await Member.start({
        name: "small",
        ...options,
        command: ["unshare", "--mount", "sh", "-c", mount, volume, process.execPath, join(repository, "bin/etcd")],
        dataDirectory: join(volume, "data"),
        flags: [...(holdsWal === true ? [] : ["--wal-dir", join(directory, "wal")]), ...flags],
      });
      return new SmallVolume(member, directory);
    } catch (error) {
      rmSync(directory, { recursive: true });
      throw error;
    }
  }

  get freeBytes(): number {
    const { bavail, bsize } = statfsSync(volumeOf(this.member));
    return bavail * bsize;
  }

  /** The names of the member's databases. */
  databases(): string[] {
    return readdirSync(join(volumeOf(this.member), "data/member")).filter((name) => name.startsWith("lmdb-"));
  }

  /** Takes all space but `leftBytes`, as another program might. */
  fill(leftBytes: number): void {
    const fd = openSync(join(volumeOf(this.member), "filler"), "a");
    const piece = new Uint8Array(1 << 20);
    try {
      while (this.freeBytes > leftBytes) writeSync(fd, piece, 0, Math.min(piece.length, this.freeBytes - leftBytes));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    } finally {
      closeSync(fd);
    }
  }

  async close(): Promise<void> {
    await this.member.close();
    rmSync(this.#directory, { recursive: true });
  }
}
