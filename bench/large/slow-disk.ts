/**
 * A file system whose reads from the disk are slow, as those of a cloud volume are: ext4 on a loop device over a FUSE
 * file. The delay lies below the page cache, so it applies to page faults too, and not to what is cached.
 */

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, statfsSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../../harness/repository.js";

/** Returns the mount point, which is removed when this process exits. Needs root, gcc, FUSE and a loop device. */
export function mountSlowDisk(parent: string, readDelayMs: number): string {
  const directory = mkdtempSync(join(parent, "slow-disk-"));
  const program = join(repository, "build", "slow-reads");
  const [image, slowImage, mounted] = [join(directory, "image"), join(directory, "slow"), join(directory, "mounted")];
  const mounts: string[] = [];
  process.once("exit", () => {
    // Lazily, since the members that were just killed may still have files open.
    for (const mount of mounts.toReversed()) run("umount", "--lazy", mount);
    rmSync(directory, { recursive: true });
  });
  const { bavail, bsize } = statfsSync(directory);
  mkdirSync(mounted);
  for (const file of [image, slowImage]) writeFileSync(file, "");
  truncateSync(image, Math.floor((0.9 * bavail * bsize) / 2 ** 20) * 2 ** 20);
  run("mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-T", "largefile", "-E", "lazy_journal_init=1", image);
  run(
    "gcc",
    "-std=gnu2x",
    "-O2",
    "-Wall",
    "-Wextra",
    "-pthread",
    "-o",
    program,
    join(repository, "bench/large/slow-reads.c"),
  );
  run(program, image, slowImage, String(Math.round(readDelayMs * 1000)));
  mounts.push(slowImage);
  // With direct I/O the device has many requests in flight, and no cache of its own.
  const device = run("losetup", "--find", "--show", "--direct-io=on", "--sector-size", "4096", slowImage).trim();
  try {
    run("mount", "-o", "noatime,noinit_itable", device, mounted);
    mounts.push(mounted);
  } finally {
    // A device that is in use is detached when it is unmounted.
    run("losetup", "--detach", device);
  }
  return mounted;
}

function run(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}
