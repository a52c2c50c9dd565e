/** A directory in which one sector of one file gives real I/O errors. Needs root, and `tests/interop/build.sh fuse`. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, fstatSync, openSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../repository.js";

export interface BadSectorVolume {
  /** The sector stays with the file when that is renamed. The one before it becomes readable again. */
  damage(path: string, offset: number): void;
  close(): Promise<void>;
}

/** Nobody may have a file open in `directory`. */
export async function mountBadSectorVolume(directory: string): Promise<BadSectorVolume> {
  const control = `${directory}.bad-sector`;
  writeFileSync(control, "");
  const program = join(repository, "tests/interop/bin/bad-sector");
  const child = spawn(program, [directory, control], { stdio: ["ignore", "pipe", "inherit"] });
  const exited = once(child, "exit");
  await Promise.race([once(child.stdout, "data"), exited]);
  if (child.exitCode !== null) throw new Error(`cannot mount a FUSE file system on ${directory}`);
  const held: number[] = [];
  return {
    damage(path, offset) {
      // While the file is open, no new file gets its inode number.
      const fd = openSync(path, "r");
      held.push(fd);
      writeFileSync(control, `${fstatSync(fd).ino} ${offset}`);
      // FUSE drops the cached pages of a file whenever it is opened.
      closeSync(openSync(path, "r"));
    },
    async close() {
      for (const fd of held.splice(0)) closeSync(fd);
      child.kill();
      await exited;
    },
  };
}
