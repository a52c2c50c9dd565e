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
  backup: ["api", "store", "bbolt", "client"],
  ctl: ["api", "grpc", "backup", "cli", "client"],
  utl: ["api", "raft", "store", "bbolt", "backup", "cli", "server"],
  proxy: ["api", "store", "grpc", "client", "cli", "server"],
  console: ["api"],
  sim: ["api", "raft", "store", "grpc", "server", "client", "backup", "ctl"],
};

/**
 * Further arrows, for some files only: the server reaches the client for locks, elections, the embedded client and
 * discovery.
 */
export const fileArrows: readonly { readonly file: RegExp; readonly package: string }[] = [
  { file: /^packages\/server\/src\/.*(lock|election|own-client|embed|discovery-client)[^/]*\.ts$/, package: "client" },
];

/** The directories of a running member. */
const members = ["consensus", "member", "bootstrap", "maintenance"] as const;

/**
 * Directories of `packages/server/src` and what of it they must not import: rpc → member → consensus → {wal, snapshot, peers} → env.
 * Importing a type is allowed everywhere: an interface is declared where it is used and implemented elsewhere.
 */
export const serverFences: Readonly<Record<string, readonly string[]>> = {
  auth: ["backend", "http", "metrics", ...members, "peers", "platform", "rpc", "snapshot", "wal"],
  backend: ["config", "http", "metrics", ...members, "peers", "platform", "rpc", "snapshot", "wal"],
  config: ["backend", "http", "metrics", ...members, "peers", "platform", "rpc", "snapshot", "wal"],
  consensus: ["backend", "http", "member", "peers", "platform", "rpc", "snapshot", "bootstrap", "maintenance"],
  http: ["backend", ...members, "peers", "platform", "rpc", "snapshot", "wal"],
  member: ["http", "platform", "rpc", "bootstrap"],
  metrics: ["backend", "config", "http", ...members, "peers", "platform", "rpc", "snapshot", "wal"],
  peers: ["http", ...members, "platform", "rpc", "wal"],
  platform: [...members, "rpc"],
  rpc: ["platform", "bootstrap", "wal"],
  snapshot: ["http", ...members, "peers", "platform", "rpc"],
  bootstrap: ["http", "platform", "rpc"],
  tls: ["backend", "http", "metrics", ...members, "peers", "platform", "rpc", "snapshot", "wal"],
  maintenance: ["http", "platform", "rpc", "bootstrap"],
  wal: ["backend", "http", ...members, "peers", "platform", "rpc", "snapshot"],
};

/** Not even a type of these may be imported: the directory must be understood, and tested, without them. */
export const serverWalls: Readonly<Record<string, readonly string[]>> = {
  consensus: ["member", "bootstrap", "maintenance"],
};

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
