/**
 * The flags of all commands and their variables, connections over TLS, and the formats of what the sessions of
 * etcdctl-script.ts print in one format only.
 */

import { formats, inFormats, inProtobuf, type Part, type Step, step } from "./etcdctl-steps.js";

const grant = { name: "LEASE", pattern: /lease ([0-9a-f]+) granted/ };

/** Each command in each format, those included that have no output in some. */
const everyFormat: Part = {
  name: "formats",
  steps: [
    step("put a 1"),
    step("put a \x01\xff2"),
    ...["get a --hex", "get a --hex --print-value-only", "get a --hex --keys-only", "put a 3 --prev-kv --hex"].flatMap(
      (line) => inFormats(line),
    ),
    ...["get a --keys-only", "get a --print-value-only", "get a --prefix --count-only"].flatMap((line) =>
      inFormats(line),
    ),
    step("lease grant 500", { capture: grant }),
    step("put l 1 --lease=$LEASE"),
    ...["get l --hex", "lease timetolive $LEASE --keys --hex", "lease list", "lease list --hex"].flatMap((line) =>
      inFormats(line),
    ),
    ...["lease keep-alive --once $LEASE --hex", "lease timetolive deadbeef --keys"].flatMap((line) => inFormats(line)),
    ...formats.flatMap((format) => [
      step("lease grant 500", { capture: grant }),
      step(`lease revoke $LEASE -w ${format}`),
      step(`lease revoke $LEASE -w ${format}`),
    ]),
    ...["simple", "json", "protobuf"].map((format) => step(`defrag -w ${format}`)),
    ...["compaction 2", "version", "options", "move-leader deadbeef"].flatMap((line) => inFormats(line)),
    ...["endpoint status", "endpoint health", "endpoint hashkv", "alarm list", "alarm disarm"].map((line) =>
      inProtobuf(line),
    ),
    ...["endpoint status --hex", "endpoint hashkv --hex", "alarm list --hex"].flatMap((line) =>
      formats.map((format) => step(`${line} -w ${format}`, { numbers: "ignored" })),
    ),
    ...["role add r", "role grant-permission r read a", "role get r", "role list"].flatMap((line) => inFormats(line)),
    ...["role grant-permission r write b --from-key", "role get r", "role revoke-permission r b --from-key"].flatMap(
      (line) => inFormats(line),
    ),
    ...["user add u:p", "user grant-role u r", "user get u", "user list"].flatMap((line) => inFormats(line)),
    ...formats.map((format) => step(`user get u --detail -w ${format}`)),
    ...["user revoke-role u r", "role revoke-permission r a", "role delete r", "user delete u"].flatMap((line) =>
      inFormats(line),
    ),
    ...["auth status", "auth enable", "auth disable"].flatMap((line) => inFormats(line)),
    ...inFormats("downgrade validate 3.6"),
    // Soon after, the cluster is of the older version, and another answer is given: so it goes back each time.
    ...inFormats("downgrade enable 3.6").flatMap((enable) => [
      enable,
      step("downgrade cancel", { isSetUp: true, settled: /cluster version 3\.7/ }),
    ]),
    ...inFormats("downgrade cancel"),
  ],
};

/** A learner comes that never starts, and goes. */
const membership: Part = {
  name: "membership",
  steps: [
    ...["simple", "fields", "table", "protobuf", "json"].flatMap((format, i): Step[] => [
      step(`member add l${i} --learner --peer-urls=http://127.0.0.1:1,http://127.0.0.2:${i + 1} -w ${format}`, {
        ...(format === "protobuf" ? { output: "protobuf" } : {}),
      }),
      step("member list", { capture: { name: "LEARNER", pattern: /^([0-9a-f]+), unstarted/m } }),
      step(`member list -w ${format}`, format === "protobuf" ? { output: "ignored" } : {}),
      step(`member list --hex -w ${format}`, format === "protobuf" ? { output: "ignored" } : {}),
      step(`member promote $LEARNER -w ${format}`),
      step(`member update $LEARNER --peer-urls=http://127.0.0.3:${i + 1} -w ${format}`, { output: "ignored" }),
      step("move-leader $LEARNER"),
      step(`member remove $LEARNER -w ${format}`, format === "protobuf" ? { output: "ignored" } : {}),
      step(`member remove $LEARNER -w ${format}`),
    ]),
    step("member add a --learner --peer-urls=http://127.0.0.1:1"),
    step("member add b --learner --peer-urls=http://127.0.0.1:2"),
    step("member add c --peer-urls=http://127.0.0.1:1"),
    step("endpoint health --cluster", { numbers: "ignored" }),
    step("endpoint status --cluster", { numbers: "ignored" }),
    step("member list --consistency=x", { differs: true }),
  ],
};

function withVariable(name: string, value: string, line = "get a"): Step {
  return step(line, { environment: { [`ETCDCTL_${name}`]: value } });
}

const tooLarge = "v".repeat(3 << 20);

const settings: Part = {
  name: "settings",
  steps: [
    step("put a 1"),
    step("get a --debug"),
    step("get a --debug --user=u:secret --password=x"),
    step("get a --debug=false"),
    ...["KEEPALIVE_TIME", "KEEPALIVE_TIMEOUT", "DIAL_TIMEOUT", "COMMAND_TIMEOUT"].flatMap((name) => {
      const flag = `--${name.toLowerCase().replace("_", "-")}`;
      return [
        ...["3s", "1m0.5s", "0", "-1s", "5", ""].map((value) => step(`get a ${flag}=${value}`)),
        ...["3s", "x"].map((value) => withVariable(name, value)),
        withVariable(name, "3s", `get a ${flag}=3s`),
      ];
    }),
    step("put big", { stdin: tooLarge }),
    step("put big --max-request-bytes=100", { stdin: "v".repeat(101) }),
    step("put big --max-request-bytes=200", { stdin: "v".repeat(101) }),
    step("put big --max-request-bytes=-1", { stdin: "v" }),
    step("get big --max-recv-bytes=100"),
    step("get big --max-recv-bytes=1000"),
    step("get big --max-recv-bytes=-1"),
    withVariable("MAX_REQUEST_BYTES", "50", `put a ${"v".repeat(60)}`),
    withVariable("MAX_RECV_BYTES", "50", "get big"),
    withVariable("MAX_RECV_BYTES", "x", "get big"),
    withVariable("ENDPOINTS", "127.0.0.1:1", "get a --command-timeout=300ms"),
    withVariable("ENDPOINTS", ""),
    withVariable("DEBUG", "true"),
    withVariable("INSECURE_TRANSPORT", "true"),
    withVariable("INSECURE_DISCOVERY", "false"),
    withVariable("INSECURE_DISCOVERY", "false", "get a --insecure-discovery"),
    withVariable("CERT", "/none"),
    withVariable("CACERT", "/none"),
    withVariable("CACERT", ""),
    withVariable("AUTH_JWT_TOKEN", "abc"),
    withVariable("USER", "u:p", "get a --password=x"),
    withVariable("PASSWORD", "p"),
    withVariable("PASSWORD", "p", "get a --user=u"),
    withVariable("DISCOVERY_SRV", "nosuch.invalid"),
    withVariable("DISCOVERY_SRV_NAME", "x"),
    withVariable("WRITE_OUT", "fields"),
    withVariable("WRITE_OUT", "fields", "get a -w json"),
    withVariable("NONSENSE", "x"),
    step("get a", { environment: { ETCD_CLIENT_DEBUG: "error" } }),
    step("get a -d nosuch.invalid --discovery-srv-name=x"),
    step("get a --user=u --password=p --auth-jwt-token=x"),
    step("get a --user=:p"),
    step("get a --user=u:"),
    step("get a --user=u:p:q"),
    step("get a --endpoints=$ENDPOINT,$ENDPOINT"),
    step("get a --endpoints $ENDPOINT --endpoints 127.0.0.1:1"),
    step("endpoint health --endpoints=$ENDPOINT,$ENDPOINT -w json", { numbers: "ignored" }),
    step("endpoint status --endpoints=$ENDPOINT,127.0.0.1:1 --command-timeout=300ms", { numbers: "ignored" }),
    step("endpoint hashkv --endpoints=$ENDPOINT,127.0.0.1:1 --command-timeout=300ms", { numbers: "ignored" }),
    step("endpoint health --endpoints=$ENDPOINT,127.0.0.1:1 --command-timeout=300ms", { numbers: "ignored" }),
    step("defrag --endpoints=$ENDPOINT,127.0.0.1:1 --command-timeout=3s", { numbers: "ignored" }),
    step("get a --endpoints=unix:///nosuch --command-timeout=300ms"),
    step("get a --endpoints=http://$ENDPOINT/path --command-timeout=300ms"),
    ...["ftp://$ENDPOINT", "127.0.0.1", "127.0.0.1:99999"].map((endpoint) =>
      step(`get a --endpoints=${endpoint} --command-timeout=300ms`, { differs: true }),
    ),
  ],
};

const verified = "--endpoints=https://$ENDPOINT --cacert=$CA --command-timeout=1s";

const tls: Part = {
  name: "tls",
  hasTls: true,
  steps: [
    ...[
      "",
      "--cert=$CERT --key=$KEY",
      "--cert=$OTHERCERT --key=$OTHERKEY",
      "--cert=$CERT",
      "--key=$KEY",
      "--cert=$CERT --key=$OTHERKEY",
      "--cert=$KEY --key=$CERT",
      "--cert=$CERT --key=/nosuch",
      "--cert=$CERT --key=$KEY --insecure-skip-tls-verify",
      "--cert=$CERT --key=$KEY --insecure-transport=false",
    ].map((flags) => step(`put a 1 ${verified} ${flags}`.trimEnd())),
    ...[
      "--endpoints=https://$ENDPOINT --cert=$CERT --key=$KEY",
      "--endpoints=https://$ENDPOINT --cert=$CERT --key=$KEY --cacert=$OTHERCA",
      "--endpoints=https://$ENDPOINT --cert=$CERT --key=$KEY --cacert=$KEY",
      "--endpoints=https://$ENDPOINT --cert=$CERT --key=$KEY --insecure-skip-tls-verify",
      "--endpoints=https://localhost:$PORT --cert=$CERT --key=$KEY --cacert=$CA",
      "--endpoints=http://$ENDPOINT --cert=$CERT --key=$KEY --cacert=$CA",
      "--endpoints=$ENDPOINT --cert=$CERT --key=$KEY --cacert=$CA",
      "--endpoints=$ENDPOINT --insecure-transport=false",
      "--endpoints=$ENDPOINT",
      "--endpoints=http://$ENDPOINT",
    ].flatMap((flags) => [
      step(`get a ${flags} --command-timeout=500ms`),
      step(`endpoint health ${flags} --command-timeout=500ms`, { numbers: "ignored" }),
    ]),
    step("get a", {
      environment: {
        ETCDCTL_ENDPOINTS: "https://$ENDPOINT",
        ETCDCTL_CACERT: "$CA",
        ETCDCTL_CERT: "$CERT",
        ETCDCTL_KEY: "$KEY",
      },
    }),
    step(`snapshot save $DIRECTORY/tls.db ${verified} --cert=$CERT --key=$KEY`, { output: "ignored" }),
    step(`lock l ${verified} --cert=$CERT --key=$KEY echo locked`),
    step(`make-mirror $ENDPOINT --dest-cert=$CERT --dest-key=$KEY ${verified} --cert=$CERT --key=$KEY`, {
      mayHang: true,
    }),
    step(`make-mirror $ENDPOINT --dest-cacert=/nosuch ${verified} --cert=$CERT --key=$KEY`),
    step(
      `make-mirror https://$ENDPOINT --prefix=a --dest-prefix=m --dest-cacert=$CA --dest-cert=$CERT --dest-key=$KEY --dest-insecure-transport=false ${verified} --cert=$CERT --key=$KEY`,
      { mayHang: true, killedAfter: `get m ${verified} --cert=$CERT --key=$KEY` },
    ),
    step(`get m --prefix ${verified} --cert=$CERT --key=$KEY`),
  ],
};

export const settingsParts: readonly Part[] = [everyFormat, membership, settings, tls];
