import type { LogConfig, LogLevelName } from "../config/member-config.js";
import type { Env } from "../env.js";
import { nodeClock } from "./clock.js";
import { NodeDisk } from "./disk/disk.js";
import { nodeCompression } from "./encoding/compression.js";
import { nodeDigest } from "./encoding/digest.js";
import { nodeCodec } from "./encoding/lz4.js";
import { openAsAccepted, openCheckedLmdb, openRawFile, verifyLmdb } from "./lmdb/checked-lmdb.js";
import { createNodeLogger } from "./log/logger.js";
import { nodeDns } from "./network/dns.js";
import { nodeProcess } from "./process/process.js";
import { nodeRandom } from "./random.js";
import { createNodeBcrypt } from "./security/bcrypt.js";
import { openJwtKey } from "./security/jwt.js";

export interface NodeEnvOptions {
  /** What ends the member is logged at every level. */
  readonly logLevel?: LogLevelName;
  /** The rest of the log's settings; JSON lines on standard error unless given. */
  readonly log?: Omit<LogConfig, "level">;
  /** The value of `--memory-limit-bytes`. */
  readonly memoryLimitBytes?: number | undefined;
}

export interface NodeEnv extends Omit<Env, "network"> {
  readonly disk: NodeDisk;
  /** For `etcdutl verify`. */
  readonly verifyDatabase: typeof verifyLmdb;
}

/** What `etcdutl` needs besides, to read a damaged database. */
export const damagePorts: {
  readonly codec: typeof nodeCodec;
  readonly openRawFile: typeof openRawFile;
  readonly openAsAccepted: typeof openAsAccepted;
} = { codec: nodeCodec, openRawFile, openAsAccepted };

/** The world as Node gives it. The network is made apart, since it needs the member's certificates. */
export function createNodeEnv(options: NodeEnvOptions = {}): NodeEnv {
  const { logLevel = "info", log = { format: "json", outputs: ["stderr"], rotation: undefined } } = options;
  const level = logLevel === "panic" || logLevel === "fatal" ? "error" : logLevel;
  return {
    clock: nodeClock,
    random: nodeRandom,
    disk: new NodeDisk(),
    openDatabase: openCheckedLmdb,
    verifyDatabase: verifyLmdb,
    dns: nodeDns,
    digest: nodeDigest,
    compression: nodeCompression,
    bcrypt: createNodeBcrypt(options.memoryLimitBytes),
    openJwtKey,
    logger: createNodeLogger({ ...log, level }),
    process: nodeProcess,
  };
}
