/**
 * What is the tools' own, whatever server answers: command lines, help, completion, exit codes, endpoints that cannot be
 * reached, and etcdutl.
 */

import { type Part, type Step, words } from "./etcdctl-steps.js";

/** A command line that is one string, blanks and all: `a "b c" ''`. */
function line(text: string, more: Omit<Step, "args"> = {}): Step {
  const args = Array.from(text.matchAll(/"([^"]*)"|''|(\S+)/g), ([, quoted, plain]) => quoted ?? plain ?? "");
  return { args, ...more };
}

const groups = ["lease", "alarm", "endpoint", "member", "auth", "user", "role", "check", "downgrade"];
const commands = [
  ...["get", "put", "del", "txn", "compaction", "defrag", "move-leader", "watch", "version", "make-mirror", "lock"],
  ...["elect", "options", "completion", "snapshot", "snapshot save", "lease grant", "lease keep-alive", "lease list"],
  ...["lease revoke", "lease timetolive", "alarm list", "alarm disarm", "endpoint health", "endpoint status"],
  ...["endpoint hashkv", "member add", "member list", "member promote", "member remove", "member update"],
  ...["auth enable", "auth disable", "auth status", "user add", "user delete", "user get", "user list", "user passwd"],
  ...["user grant-role", "user revoke-role", "role add", "role delete", "role get", "role list"],
  ...["role grant-permission", "role revoke-permission", "check perf", "check datascale"],
  ...["downgrade validate", "downgrade enable", "downgrade cancel"],
];

const help: Part = {
  name: "help",
  ofTools: true,
  steps: [
    ...["", "help", "--help", "-h", "help get", "help lease grant", "help nonsense", "get --help=false a"],
    ...["endpoint --help status", "--help get", "get a --nonsense --help", "lease nonsense --help", "options"],
    ...groups,
  ]
    .map((text) => line(text))
    .concat(line("help help", { output: "usage" }), line("snapshot nonsense x", { output: "usage" }))
    .concat(commands.map((text) => line(`${text} --help`, { output: "usage" }))),
};

const mistakes: Part = {
  name: "command line",
  ofTools: true,
  steps: [
    ...["nonsense", "m", "l", "a", "endpont", "memberx list", "--xx get a", "--xx=1 get a", "get --xx a", "get -z a"],
    ...["get --limit", "get --limit=x a", "get -w", "get -wz", "get -ix a", "get --=x", "get ---x", "lease gran"],
    ...["get --rev=99999999999999999999 a", "get --hex=maybe a", "get --dial-timeout=5 a", "lock --ttl=x a"],
    ...["make-mirror --max-txn-ops=-1 a", "make-mirror", "make-mirror a b", "compact x", "compact", "compact 1 2"],
    ...["put", "put --lease=zz a b", "put a b --ignore-value", "del", "del a b c", "del a b --prefix", "txn x"],
    ...["get a --prefix --from-key", "get a b --prefix", "get a --keys-only --count-only", "get a --consistency=x"],
    ...[
      "get a --order=x",
      "get a --sort-by=x",
      "get a --min-mod-rev=5 --max-mod-rev=3",
      "move-leader",
      "move-leader xx",
    ],
    ...["member add", "member add x", "member add x http://127.0.0.1:1", "member remove", "member remove xx"],
    ...[
      "member update 1",
      "member promote",
      "role add",
      "role delete",
      "role get",
      "role list x",
      "role revoke-permission r",
    ],
    ...["role grant-permission r read", "role grant-permission r x a", "role grant-permission r read a b --prefix"],
    ...["role grant-permission r read a --prefix --from-key", "role grant-permission r read a b --from-key"],
    ...["user add", "user add :x", "user delete", "user get", "user list x", "user passwd", "user grant-role u"],
    ...["user revoke-role u", "auth enable x", "auth disable x", "auth status x", "alarm list x", "alarm disarm x"],
    ...["lease grant", "lease grant x", "lease revoke", "lease revoke x", "lease timetolive", "lease keep-alive"],
    ...["lease keep-alive x", "lock", "elect", "elect a b c", "snapshot save", "snapshot save a b"],
    ...[
      "downgrade validate",
      "downgrade validate a b",
      "downgrade enable",
      "check perf --load=x",
      "check datascale --load=x",
    ],
    ...["completion", "completion tcsh", "completion bash zsh", "version x", "watch a --", "watch --interactive=x"],
    ...["get a -w xx", "get a --cert=", "get a --key=", "get a --cacert=", "get a --cert=/none --key=/none"],
    ...["get a --cacert=/none", "get a --endpoints="],
  ]
    .map((text) => line(text))
    .concat(words("downgrade", "validate", ""), words("member", "add", "")),
};

const completion: Part = {
  name: "completion",
  ofTools: true,
  steps: [
    ...[
      "''",
      "g",
      "nonsense ''",
      "help ''",
      "help mem",
      "help member ''",
      "lease ''",
      "lease g",
      "get -",
      "get --",
      "get --s",
    ],
    ...[
      "get --sort-by ''",
      "get --sort-by C",
      "get --order=",
      "get --order=A",
      "get a ''",
      "get --help ''",
      "get --limit ''",
    ],
    ...[
      "compact ''",
      "member list -",
      "completion ''",
      "completion z",
      "check perf --load ''",
      "-w ''",
      "--write-out=",
      "txn -i ''",
    ],
    ...[
      "get --prefix --p",
      "get -- --p",
      "endpoint --cl",
      "endpoint status --",
      "snapshot sa",
      "get --nonsense ''",
      "get -w",
    ],
  ].flatMap((text) => [line(`__complete ${text}`), ...(text.endsWith("''") ? [line(`__completeNoDesc ${text}`)] : [])]),
};

/** Beginnings of names, and the many ways to name an endpoint. */
const endpoints: Part = {
  name: "endpoints",
  steps: [
    ...["put a 1", "comp 2", "mem l", "end h", "end hash", "lea l", "al l", "us l", "ro l", "vers", "auth s"],
    ...[
      "get a --endpoints=:$PORT",
      "get a --endpoints=$ENDPOINT,",
      "get a --endpoints=http://$ENDPOINT",
      "get a --endpoints=127.0.0.1:1,$ENDPOINT",
    ],
    ...["get a --endpoints=$ENDPOINT,127.0.0.1:1", "endpoint health --endpoints=:$PORT", "defrag --endpoints=:$PORT"],
    ...[
      "get a --endpoints=127.0.0.1:1 --command-timeout=300ms",
      "put a 1 --endpoints=127.0.0.1:1 --command-timeout=300ms",
    ],
    ...[
      "get a --endpoints=:1 --command-timeout=300ms",
      "member list --endpoints=http://127.0.0.1:1 --command-timeout=300ms",
    ],
    ...[
      "get a --endpoints=nosuch.invalid:1 --command-timeout=1s",
      "get a --endpoints=https://127.0.0.1:1 --command-timeout=300ms",
    ],
    ...[
      "endpoint health --endpoints=127.0.0.1:1 --command-timeout=300ms",
      "defrag --endpoints=127.0.0.1:1 --command-timeout=300ms",
    ],
    ...["endpoint health --endpoints=127.0.0.1:1 --command-timeout=300ms -w json"],
    ...["endpoint health --endpoints=127.0.0.1:1 --command-timeout=300ms -w table"],
    ...[
      "endpoint status --endpoints=127.0.0.1:1 --command-timeout=300ms",
      "endpoint hashkv --endpoints=:1 --command-timeout=300ms",
    ],
    ...["endpoint status --endpoints=127.0.0.1:1 --command-timeout=300ms -w json"],
    ...["endpoint health --cluster --endpoints=127.0.0.1:1 --command-timeout=300ms"],
    ...[
      "get a --user=u:p --endpoints=127.0.0.1:1 --dial-timeout=300ms",
      "move-leader 1 --endpoints=:1 --command-timeout=300ms",
    ],
    ...[
      "snap save $DIRECTORY/x.db --endpoints=:$PORT,:1",
      "snapshot save $DIRECTORY/x.db --endpoints=127.0.0.1:1 --command-timeout=300ms",
    ],
    ...["snapshot save /nosuch/x.db", "snapshot save $DIRECTORY", "get a --discovery-srv=nosuch.invalid"],
  ].map((text) => line(text, { numbers: "ignored" })),
};

const environment: Part = {
  name: "environment",
  steps: [
    line("put a 1", { environment: { ETCDCTL_USER: "nobody:x" } }),
    line("get a", { environment: { ETCDCTL_USER: "nobody" }, stdin: "x\n" }),
    line("get a --user=nobody", { stdin: "x\n" }),
    line("get a --user=nobody --password=x"),
    line("get a --auth-jwt-token=abc"),
    line("get a", { environment: { ETCDCTL_WRITE_OUT: "nonsense" } }),
    line("get a", { environment: { ETCDCTL_HEX: "nonsense" } }),
    line("get a --hex", { environment: { ETCDCTL_HEX: "true" } }),
    line("user add asked", { stdin: "pw\npw\n" }),
    line("user add differs", { stdin: "pw\nxx\n" }),
    line("user add none", { stdin: "" }),
    line("user add flag --new-user-password=x"),
    line("user add piped --interactive=false", { stdin: "pw\n" }),
    line("user passwd asked", { stdin: "new\nnew\n" }),
    line("user get asked"),
    line("user list"),
    line("watch", { environment: { ETCDCTL_WATCH_KEY: "a" }, mayHang: true }),
    line("watch b", { environment: { ETCDCTL_WATCH_KEY: "a" } }),
    line("watch", { environment: { ETCDCTL_WATCH_RANGE_END: "b" } }),
    line("watch -- echo x", { environment: { ETCDCTL_WATCH_KEY: "a" }, mayHang: true }),
  ],
};

const bigValue = "v".repeat(1_000_000);

/** Past the quota, and back. Source: the recipe in etcd's maintenance guide. */
const noSpace: Part = {
  name: "nospace",
  flags: ["--quota-backend-bytes", String(8 << 20)],
  steps: [
    // When it is full depends on the database.
    ...Array.from({ length: 14 }, (): Step => ({ args: ["put", "key"], stdin: bigValue, isSetUp: true })),
    ...["put a 1", "alarm list", "alarm list -w json", "alarm list -w fields", "endpoint health", "get a"],
    ...["endpoint health -w json", "endpoint health -w table", "endpoint status -w fields", "del a"],
    ...["compact 7 --physical", "defrag", "alarm disarm", "alarm disarm", "alarm list", "put newkey 123"],
  ].map((entry) => (typeof entry === "string" ? line(entry, { numbers: "ignored" }) : entry)),
};

const mirror: Part = {
  name: "mirror",
  steps: [
    ...["put a/1 x", "put a/2 y", "put b z"].map((text) => line(text)),
    line("make-mirror --prefix=a/ --dest-prefix=m/ $ENDPOINT", { mayHang: true, killedAfter: "get m/2" }),
    line("get m/ --prefix"),
    line("make-mirror --prefix=a/ --no-dest-prefix $ENDPOINT", { mayHang: true, killedAfter: "get 2" }),
    line("get 1"),
    line("make-mirror --dest-prefix=x --no-dest-prefix $ENDPOINT"),
    line("make-mirror --dest-user=u:p --prefix=b --dest-prefix=c $ENDPOINT", { mayHang: true, killedAfter: "get c" }),
    line("make-mirror --dest-user=u --dest-password=p --prefix=b --dest-prefix=d --max-txn-ops=1 $ENDPOINT", {
      mayHang: true,
    }),
    line("get c"),
    line("compaction 5"),
    line("make-mirror --rev=2 --prefix=a/ --dest-prefix=n/ $ENDPOINT"),
  ],
};

/** Programs that etcdctl starts, and what it tells them. */
const children: Part = {
  name: "children",
  flags: ["--watch-progress-notify-interval=1s"],
  steps: [
    ...["put a 1", "put a 2", "del a"].map((text) => line(text)),
    words("lock", "l", "--", "sh", "-c", "echo $ETCD_LOCK_REV; exit 3"),
    words("lock", "l", "--", "sh", "-c", "kill -9 $$"),
    words("lock", "l", "nosuchprogram"),
    ...[
      ["--rev=1", "--prev-kv"],
      ["--rev=2", "--prefix", "-w", "json"],
    ].map((flags): Step => {
      const program = ["sh", "-c", "env | grep ETCD_WATCH_ | sort"];
      return { args: ["watch", "a", ...flags, "--", ...program], until: { output: /"DELETE"[\s\S]*VALUE/ } };
    }),
    words("watch", "a", "--rev=1", "--", "sh", "-c", "exit 3"),
    words("watch", "a", "--rev=1", "--", "nosuchprogram"),
    line("watch a --progress-notify", { until: { output: /progress notify/ } }),
    line("watch a --progress-notify -w json", { until: { output: /progress notify/ } }),
    { args: ["watch", "-i"], stdin: "watch a --rev=1 -- echo seen\n", until: { output: /seen[\s\S]*seen[\s\S]*seen/ } },
  ],
};

function offline(text: string, more: Omit<Step, "args" | "tool"> = {}): Step {
  return line(text, { ...more, tool: "etcdutl" });
}

const etcdutl: Part = {
  name: "etcdutl",
  ofTools: true,
  steps: [
    ...["put a 1", "put b 2", "put a 3", "del b", "put c 4", "compaction 3"].map((text) => line(text)),
    // Go's hashkv changes the file, which can no longer be restored then.
    ...["saved", "read"].map((name) => line(`snapshot save $DIRECTORY/${name}.db`, { output: "ignored" })),
    ...["simple", "json", "fields", "table", "protobuf", "xx"].flatMap((format) => [
      offline(`hashkv $DIRECTORY/read.db -w ${format}`),
      offline(`snapshot status $DIRECTORY/read.db -w ${format}`, { numbers: "ignored" }),
    ]),
    offline("hashkv $DIRECTORY/read.db --rev=5"),
    offline("hashkv $DIRECTORY/read.db --rev=2"),
    offline("hashkv $DIRECTORY/read.db --rev=500"),
    offline("snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/restored"),
    offline("snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/restored"),
    offline("hashkv $DIRECTORY/restored/member/snap/db"),
    offline("defrag --data-dir $DIRECTORY/restored"),
    offline("hashkv $DIRECTORY/restored/member/snap/db"),
    offline("migrate --data-dir $DIRECTORY/restored --target-version 3.6"),
    offline("snapshot status $DIRECTORY/restored/member/snap/db -w json", { numbers: "ignored" }),
    offline("migrate --data-dir $DIRECTORY/restored --target-version 3.5"),
    offline("snapshot status $DIRECTORY/restored/member/snap/db -w json", { numbers: "ignored" }),
    offline("migrate --data-dir $DIRECTORY/restored --target-version 3.9"),
    offline("migrate --data-dir $DIRECTORY/restored --target-version 3.7"),
    offline("migrate --data-dir $DIRECTORY/restored --target-version 3.7"),
    offline("hashkv $DIRECTORY/restored/member/snap/db"),
    ...[
      "snapshot restore $DIRECTORY/restored/member/snap/db --data-dir $DIRECTORY/copied",
      "snapshot restore $DIRECTORY/restored/member/snap/db --data-dir $DIRECTORY/copy --skip-hash-check",
      "hashkv $DIRECTORY/copy/member/snap/db",
      "snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/apart --wal-dir $DIRECTORY/wal --timeout 1s",
      "snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/bumped --bump-revision 1000 --mark-compacted",
      "snapshot status $DIRECTORY/bumped/member/snap/db -w json",
      "hashkv $DIRECTORY/bumped/member/snap/db",
      "snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/a --name m",
      "snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/b --name m --initial-cluster m=http://127.0.0.1:1,n=http://127.0.0.1:2",
      "snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/c --name m --initial-cluster m=http://127.0.0.1:1 --initial-advertise-peer-urls http://127.0.0.1:1 --initial-cluster-token t --initial-memory-map-size 0",
      "snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/d --initial-cluster default=nonsense",
      "snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/d --initial-advertise-peer-urls nonsense",
      "snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/d --initial-cluster default=ftp://a",
      "snapshot restore /nosuch --data-dir $DIRECTORY/d",
      "hashkv $DIRECTORY/saved.db --timeout x",
    ].map((text) => offline(text, { numbers: "ignored" })),
    offline("snapshot restore $DIRECTORY/saved.db --data-dir $DIRECTORY/other --wal-dir $DIRECTORY/wal", {
      differs: true,
    }),
    ...["restore", "restore a b", "status", "status a b", "restore x --bump-revision=5"].map((text) =>
      offline(`snapshot ${text}`),
    ),
    // Our default jump compacts, so it takes this flag alone.
    offline("snapshot restore x --mark-compacted", { differs: true }),
    ...[
      "",
      "help",
      "version",
      "vers",
      "hashkv",
      "hashkv /nosuch",
      "snapshot",
      "snap stat /nosuch",
      "defrag",
      "migrate",
    ],
    ...["defrag --data-dir /nosuch", "migrate --data-dir /nosuch --target-version 3.6", "nonsense", "hashkv --xx a"],
    ...["migrate --data-dir /x --target-version 3", "migrate --data-dir /x --target-version 3.4"],
    ...[
      "migrate --data-dir /x --target-version a.b",
      "snapshot restore --help",
      "snapshot status --help",
      "hashkv --help",
    ],
    ...["defrag --help", "migrate --help", "completion --help", "__complete ''", "__complete snapshot restore --"],
    ...["__complete defrag ''", "__complete defrag --", "completion tcsh"],
  ].map((entry) => (typeof entry === "string" ? offline(entry) : entry)),
};

/** A minute for the load alone. */
const check: Part = {
  name: "check",
  isLong: true,
  steps: [
    line("check perf --auto-compact --auto-defrag", { numbers: "ignored" }),
    line("check datascale --auto-compact --auto-defrag", { numbers: "ignored" }),
    line("put /etcdctl-check-perf/x 1"),
    line("check perf"),
    line("put /etcdctl-check-datascale/x 1"),
    line("check datascale"),
  ],
};

export const toolParts: readonly Part[] = [
  help,
  mistakes,
  completion,
  endpoints,
  environment,
  noSpace,
  mirror,
  children,
  etcdutl,
  check,
];
