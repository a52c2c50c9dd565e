/**
 * The import rules as data: which package may import which, which directories of the server may import which, and
 * what each zone may touch. ARCHITECTURE.md says the same in prose.
 */

/** Zone of a source file: what it may reach. */
export type Zone = "pure" | "ported" | "real";

/** Packages that each package may import, tests included. */
export const packageArrows: Readonly<Record<string, readonly string[]>> = {
  api: [],
  raft: [],
  store: ["api"],
  grpc: [],
  server: ["api", "raft", "store", "grpc", "bbolt", "backup", "cli"],
  client: ["api", "grpc"],
  bbolt: ["api", "store"],
  cli: ["grpc"],
  backup: ["api", "store", "grpc", "bbolt", "client"],
  ctl: ["api", "grpc", "backup", "cli", "client"],
  utl: ["api", "raft", "store", "bbolt", "backup", "cli", "server"],
  proxy: ["api", "store", "grpc", "client", "cli", "server"],
  console: ["api", "ctl"],
  sim: ["api", "raft", "store", "grpc", "server", "client", "backup", "ctl"],
};

/**
 * Further arrows, for some files only: the server reaches the client for locks, elections, the embedded client and
 * discovery.
 */
export const fileArrows: readonly { readonly file: RegExp; readonly package: string }[] = [
  { file: /^packages\/server\/src\/.*(lock|election|own-client|embed|discovery-client)[^/]*\.ts$/, package: "client" },
];

/**
 * The directories and entry points of `packages/server/src`. Each may import only those before it, types included. The
 * other files directly in `src`, such as the ports, come before all of them.
 */
export const serverOrder: readonly string[] = [
  "metrics",
  "tls",
  "config",
  "scheduler",
  "http",
  "storage",
  "quarantine",
  "quotas",
  "retries",
  "consensus",
  "auth",
  "observability",
  "maintenance",
  "member",
  "cluster-report",
  "peers",
  "repair",
  "rpc",
  "bootstrap",
  "auto-membership",
  "salvage",
  "platform",
  "embed",
  "main.ts",
  "index.ts",
  "internal.ts",
];

/** The same for the directories in the server's `storage`. They share the files that lie directly in `storage`. */
export const storageOrder: readonly string[] = [
  "wal",
  "backend",
  "checksums",
  "blocks",
  "checkpoint",
  "snapshot",
  "memory",
];

/** Earlier directories of which a server directory may import only types, because it is handed their objects as ports. */
export const serverFences: Readonly<Record<string, readonly string[]>> = {
  auth: ["backend", "consensus", "http", "metrics", "snapshot", "wal"],
  backend: ["config", "http", "metrics", "wal"],
  bootstrap: ["http", "rpc"],
  config: ["metrics"],
  consensus: ["backend", "http", "snapshot"],
  maintenance: ["http"],
  member: ["http"],
  peers: ["consensus", "http", "maintenance", "member", "quarantine", "wal"],
  platform: ["bootstrap", "consensus", "maintenance", "member", "quarantine", "rpc"],
  rpc: ["wal"],
  snapshot: ["http"],
  tls: ["metrics"],
  wal: ["http"],
};

/**
 * No files may import each other in a cycle. In these directories imports of types do not count, because their objects
 * refer to each other by design: Raft and its steps, a watcher and its stream, a stream and its queue, the classes of
 * `etcd3`, and a simulated site and its actors.
 */
export const mutualTypeDirectories: readonly string[] = [
  "packages/raft/src/",
  "packages/store/src/watch/",
  "packages/grpc/src/core/",
  "packages/client/src/compat/etcd3/",
  "packages/sim/src/",
];

/**
 * Directories of `packages/store/src` and all that each may import of the others, types included, so that none of them is in a
 * cycle: records ← watch ← mvcc ← txn ← responses. A directory without a row stands above these and may import any.
 */
export const storeLayers: Readonly<Record<string, readonly string[]>> = {
  alarm: [],
  responses: ["mvcc", "records", "txn"],
  lease: [],
  membership: [],
  // The store implements the port that the watch hub declares.
  mvcc: ["records", "watch"],
  records: [],
  txn: ["mvcc", "records", "watch"],
  watch: ["records"],
};

/** First match decides; files outside `packages/` are real. */
const zoneRules: readonly { readonly path: RegExp; readonly zone: Zone }[] = [
  { path: /\.test\.ts$|\/testing\//, zone: "real" },
  { path: /^packages\/(api|raft|store)\/src\//, zone: "pure" },
  { path: /^packages\/grpc\/src\/core\//, zone: "pure" },
  { path: /^packages\/grpc\/src\/sockets\//, zone: "real" },
  { path: /^packages\/grpc\/src\//, zone: "ported" },
  {
    path: /^packages\/server\/src\/(platform\/|(.*\/)?main\.ts$|.*\.worker\.ts$)/,
    zone: "real",
  },
  // The console runs this code in a browser.
  { path: /^packages\/ctl\/src\/transfer\//, zone: "ported" },
  { path: /^packages\/utl\/src\/platform\//, zone: "real" },
  { path: /^packages\/(server|bbolt|utl)\/src\/(?!main\.ts$)/, zone: "ported" },
];

export function zoneOf(path: string): Zone {
  return zoneRules.find((rule) => rule.path.test(path))?.zone ?? "real";
}

/** Packages of npm that carry native code or reach the machine: real zone only. */
export const nativeModules: readonly string[] = [
  "@node-rs/bcrypt",
  "@node-rs/crc32",
  "fs-native-extensions",
  "lmdb",
  "lz4-napi",
  "pino",
];

/** Names that a zone may not use as globals. */
export const bannedGlobals: Readonly<Record<Zone, readonly string[]>> = {
  pure: [
    "FinalizationRegistry",
    "Intl",
    "Promise",
    "WeakRef",
    "crypto",
    "fetch",
    "performance",
    "process",
    "queueMicrotask",
    "setImmediate",
    "setInterval",
    "setTimeout",
  ],
  ported: ["crypto", "fetch", "performance", "process", "setImmediate", "setInterval", "setTimeout"],
  real: [],
};

/** Members of globals that a zone may not use. */
export const bannedMembers: Readonly<Record<Zone, readonly string[]>> = {
  pure: ["Date.now", "Math.random"],
  ported: ["Date.now", "Math.random"],
  real: [],
};

/** Methods whose result depends on the machine's locale, whatever they are called on. */
export const bannedMethods: Readonly<Record<Zone, readonly string[]>> = {
  pure: ["localeCompare", "toLocaleLowerCase", "toLocaleString", "toLocaleUpperCase"],
  ported: [],
  real: [],
};

/** Files that the outside starts with, besides packages' exports, launchers and written commands. */
export const entryPoints: readonly RegExp[] = [
  /\.(test|config|worker)\.ts$/,
  /\/main\.ts$/,
  /^(tests\/interop|bench|examples)\//,
  // `npm run soak -- NAME` finds its checks by listing the directory.
  /^scripts\/soak\/[^/]+\.ts$/,
];
