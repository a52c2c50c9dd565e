/** The number of voters that this member is configured for: a flag, or a file that may change while it runs. */

import { BootstrapError } from "../config/bootstrap-error.js";
import { clusterSizeMax } from "../config/join-settings.js";
import type { JoinConfig } from "../config/member-config.js";
import { decodeTextFile } from "../config/text-file.js";
import type { Disk, Env } from "../env.js";
import { isClusterSize } from "./messages.js";

type SizeEnv = Pick<Env, "disk" | "logger">;

export class ClusterSize {
  readonly #env: SizeEnv;
  readonly #source: JoinConfig["size"];
  #value: number;
  #isFailing = false;

  private constructor(env: SizeEnv, source: JoinConfig["size"], value: number) {
    this.#env = env;
    this.#source = source;
    this.#value = value;
  }

  /** Rejects with `BootstrapError` or `DiskError`. */
  static async open(env: SizeEnv, source: JoinConfig["size"]): Promise<ClusterSize> {
    return new ClusterSize(env, source, await read(env.disk, source));
  }

  get value(): number {
    return this.#value;
  }

  /** It never rejects: while the file is missing or invalid, the last valid size stays. */
  async refresh(): Promise<void> {
    const { disk, logger } = this.#env;
    try {
      const value = await read(disk, this.#source);
      if (value !== this.#value) logger.log("info", "the cluster size has changed", { from: this.#value, to: value });
      this.#value = value;
      this.#isFailing = false;
    } catch (error) {
      const fields = { "cluster-size": this.#value, error: error instanceof Error ? error.message : String(error) };
      if (!this.#isFailing) logger.log("warn", "keeping the last valid cluster size", fields);
      this.#isFailing = true;
    }
  }
}

async function read(disk: Disk, source: JoinConfig["size"]): Promise<number> {
  if (source.kind === "fixed") return source.count;
  const bytes = await disk.readFile(source.path);
  if (bytes === undefined) throw new BootstrapError(`--cluster-size-file ${source.path} does not exist`);
  const text = decodeTextFile(bytes, (why) => {
    throw new BootstrapError(`cannot use --cluster-size-file ${source.path}: ${why}`);
  });
  const size = Number(/^\s*(\d+)\s*$/.exec(text)?.[1]);
  if (isClusterSize(size)) return size;
  throw new BootstrapError(`--cluster-size-file ${source.path} must hold one number from 1 to ${clusterSizeMax}`);
}
