import { maintenance } from "@etcd-ts/api";
import type { HashKVResponse, StatusResponse } from "@etcd-ts/api/etcdserverpb";
import type { FlagSpec } from "@etcd-ts/cli";
import {
  ExitCode,
  ExitError,
  flag,
  formatDuration,
  hexId,
  humanBytes,
  type Io,
  intFlag,
  quote,
  table,
} from "@etcd-ts/cli";
import { isEtcdError, type WithHeader } from "@etcd-ts/client";
import type { Command, Connected, Context } from "../context.js";
import { messageOf } from "../error-text.js";
import { jsonLine, type Printer } from "../printer.js";
import { explainUnreachable } from "../unreachable.js";
import { groups } from "./groups.js";
import { lagText, type ReplicaStatus, replicaStatusOf } from "./replica-status.js";

export const clusterFlag: FlagSpec = flag("cluster", "use all endpoints from the cluster member list");

export const endpointCommand: Command = {
  name: "endpoint",
  short: "Endpoint related commands. Use `etcdctl endpoint --help` to see subcommands",
  long: "Endpoint related commands",
  group: groups.maintenance,
  inheritedFlags: [clusterFlag],
  commands: [
    {
      name: "hashkv",
      short: "Prints the KV history hash for each endpoint in --endpoints",
      flags: [intFlag("rev", "maximum revision to hash (default: latest revision)")],
      run: hashKv,
    },
    {
      name: "health",
      short: "Checks the healthiness of endpoints specified in `--endpoints` flag",
      run: health,
    },
    {
      name: "status",
      short: "Prints out the status of endpoints specified in `--endpoints` flag",
      long: `Asks each endpoint for its status. The simple format has a line for each, with the columns of the table
separated by commas: endpoint, ID, version, storage version, db size, in use, and so on. The lag of a replica goes to the
standard error in that format, and is part of the others.`,
      run: status,
    },
  ],
};

/** The endpoints that were named, or with `--cluster` those of all members. */
export async function askedEndpoints({ flags, io }: Context, connected: Connected): Promise<readonly string[]> {
  if (!flags.bool("cluster")) return connected.endpoints;
  try {
    const { members } = await connected.clientOf(...connected.endpoints).cluster.memberList(connected.timed);
    return members.flatMap(({ clientUrls }) => clientUrls);
  } catch (error) {
    explainUnreachable(error, connected.endpoints, io);
    const message = `failed to fetch endpoints from etcd cluster member list: ${messageOf(error)}`;
    throw new ExitError(ExitCode.error, message);
  }
}

interface Health {
  readonly endpoint: string;
  readonly isHealthy: boolean;
  readonly took: string;
  readonly error: string;
}

async function health(context: Context): Promise<void> {
  const connected = await context.connect();
  const results: Health[] = [];
  const endpoints = await askedEndpoints(context, connected);
  await Promise.all(
    endpoints.map(async (endpoint) => void results.push(await healthOf(endpoint, connected, context.io))),
  );
  if (connected.printer.format === "simple") {
    for (const { endpoint, took, error } of results) {
      if (error === "") context.io.out(`${endpoint} is healthy: successfully committed proposal: took = ${took}\n`);
      else context.io.error(`${endpoint} is unhealthy: failed to commit proposal: ${error}\n`);
    }
  } else {
    printHealth(results, connected.printer);
  }
  if (results.some(({ isHealthy }) => !isHealthy)) throw new ExitError(ExitCode.error, "unhealthy cluster");
}

function printHealth(results: readonly Health[], printer: Printer): void {
  const asJson = ({ endpoint, isHealthy, took, error }: Health): string =>
    JSON.stringify({ endpoint, health: isHealthy, took, ...(error === "" ? {} : { error }) });
  printer.print({
    fields: () =>
      results
        .map(({ endpoint, isHealthy, took, error }) => {
          const first = `"Endpoint" : ${quote(endpoint)}\n"Health" : ${isHealthy}\n`;
          return `${first}"Took" : ${took}\n"Error" : ${error}\n\n`;
        })
        .join(""),
    json: () => `[${results.map(asJson).join(",")}]\n`,
    table: () => {
      const rows = results.map(({ endpoint, isHealthy, took, error }) => [endpoint, String(isHealthy), took, error]);
      return table(["endpoint", "health", "took", "error"], rows);
    },
  });
}

/** A get, which needs a quorum, and the alarms. */
async function healthOf(endpoint: string, { clientOf, timed }: Connected, io: Io): Promise<Health> {
  const client = clientOf(endpoint);
  const startedAt = performance.now();
  const failed = await client.kv.get("health", timed).then(
    () => "",
    (error: unknown) => {
      explainUnreachable(error, [endpoint], io);
      // To be refused takes a quorum too.
      return isEtcdError(error) && error.reason === "permissionDenied" ? "" : messageOf(error);
    },
  );
  const took = formatDuration(performance.now() - startedAt);
  const error = failed === "" ? await alarmsOf(client, timed) : failed;
  return { endpoint, isHealthy: error === "", took, error };
}

const alarmNames: Readonly<Record<number, string>> = { 1: "NOSPACE", 2: "CORRUPT" };

async function alarmsOf({ maintenance: service }: Connected["client"], timed: Connected["timed"]): Promise<string> {
  try {
    const { alarms } = await service.alarmList(timed);
    if (alarms.length === 0) return "";
    return `Active Alarm(s): ${alarms.map(({ alarm }) => `${alarmNames[alarm] ?? "UNKNOWN"} `).join("")}`;
  } catch {
    return "Unable to fetch the alarm list";
  }
}

interface EndpointResponse<T> {
  readonly endpoint: string;
  readonly response: T;
}

/** Calls one endpoint after the other, and reports those that did not respond. */
async function askAll<T>(
  context: Context,
  connected: Connected,
  what: string,
  ask: (client: Connected["client"]) => Promise<T>,
): Promise<{ readonly responses: readonly EndpointResponse<T>[]; readonly failure: string | undefined }> {
  const responses: EndpointResponse<T>[] = [];
  let failure: string | undefined;
  for (const endpoint of await askedEndpoints(context, connected)) {
    try {
      responses.push({ endpoint, response: await ask(connected.clientOf(endpoint)) });
    } catch (error) {
      explainUnreachable(error, [endpoint], context.io);
      failure = messageOf(error);
      context.io.error(`Failed to get the ${what} of endpoint ${endpoint} (${failure})\n`);
    }
  }
  return { responses, failure };
}

type MemberStatus = WithHeader<StatusResponse> & { readonly replica: ReplicaStatus | undefined };

async function status(context: Context): Promise<void> {
  const connected = await context.connect();
  const { printer, timed } = connected;
  const { responses, failure } = await askAll(context, connected, "status", async (client): Promise<MemberStatus> => {
    const response = await client.maintenance.status(timed);
    return { ...response, replica: await replicaStatusOf(client, response, timed) };
  });
  const rows = responses.map(({ endpoint, response }) => statusRow(endpoint, response));
  printer.print({
    simple: () => rows.map((row) => `${row.join(", ")}\n`).join(""),
    table: () => {
      const replicas = responses.map(({ response }) => response.replica);
      if (replicas.every((replica) => replica === undefined)) return table(statusHeads, rows);
      const cells = replicas.map((replica) => (replica ? ["true", lagText(replica)] : ["false", ""]));
      return table(
        [...statusHeads, "is replica", "lag"],
        rows.map((row, index) => [...row, ...(cells[index] ?? [])]),
      );
    },
    json: () => {
      const list = responses.map(({ endpoint, response }) => {
        const text = jsonLine(maintenance.status.response, response).trimEnd();
        const replica = response.replica === undefined ? "" : `,"Replica":${JSON.stringify(response.replica)}`;
        return `{"Endpoint":${JSON.stringify(endpoint)},"Status":${text}${replica}}`;
      });
      return `${list.length === 0 ? "null" : `[${list.join(",")}]`}\n`;
    },
    fields: () => responses.map(({ endpoint, response }) => statusFields(endpoint, response, printer)).join(""),
  });
  // Scripts count the columns of the simple format.
  for (const { endpoint, response } of printer.format === "simple" ? responses : []) {
    if (response.replica) context.io.error(`${endpoint} is a replica; its lag is ${lagText(response.replica)}\n`);
  }
  if (failure !== undefined) throw new ExitError(ExitCode.error, "");
}

const statusHeads = [
  "endpoint",
  "ID",
  "version",
  "storage version",
  "db size",
  "in use",
  "percentage not in use",
  "quota",
  "is leader",
  "is learner",
  "raft term",
  "raft index",
  "raft applied index",
  "errors",
  "downgrade target version",
  "downgrade enabled",
];

function statusRow(endpoint: string, response: WithHeader<StatusResponse>): string[] {
  const { dbSize, dbSizeInUse, dbSizeQuota, downgradeInfo } = response;
  const unused = dbSize === 0 ? 0 : 100 - Math.floor((dbSizeInUse * 100) / dbSize);
  return [
    endpoint,
    hexId(response.header.memberId),
    response.version,
    response.storageVersion,
    humanBytes(dbSize),
    humanBytes(dbSizeInUse),
    `${unused}%`,
    humanBytes(dbSizeQuota),
    String(response.leader === response.header.memberId),
    String(response.isLearner),
    String(response.raftTerm),
    String(response.raftIndex),
    String(response.raftAppliedIndex),
    response.errors.join(", "),
    downgradeInfo?.targetVersion ?? "",
    String(downgradeInfo?.enabled ?? false),
  ];
}

function statusFields(endpoint: string, response: MemberStatus, printer: Printer): string {
  const { downgradeInfo, replica } = response;
  return [
    printer.header(response.header),
    `"Version" : ${quote(response.version)}\n"StorageVersion" : ${quote(response.storageVersion)}\n`,
    `"DBSize" : ${response.dbSize}\n"DBSizeInUse" : ${response.dbSizeInUse}\n"DBSizeQuota" : ${response.dbSizeQuota}\n`,
    `"Leader" : ${response.leader}\n"IsLearner" : ${response.isLearner}\n`,
    `"RaftIndex" : ${response.raftIndex}\n"RaftAppliedIndex" : ${response.raftAppliedIndex}\n`,
    `"Errors" : [${response.errors.join(" ")}]\n`,
    `"Endpoint" : ${quote(endpoint)}\n`,
    `"DowngradeTargetVersion" : ${quote(downgradeInfo?.targetVersion ?? "")}\n`,
    `"DowngradeEnabled" : ${downgradeInfo?.enabled ?? false}\n`,
    replica === undefined ? "\n" : `"IsReplica" : true\n"Lag" : ${quote(lagText(replica))}\n\n`,
  ].join("");
}

async function hashKv(context: Context): Promise<void> {
  const connected = await context.connect();
  const { printer, timed } = connected;
  const revision = context.flags.number("rev");
  const { responses, failure } = await askAll(context, connected, "hash", (client) =>
    client.maintenance.hashKv({ ...timed, revision }),
  );
  const rows = responses.map(({ endpoint, response }) => [
    endpoint,
    String(response.hash),
    String(response.hashRevision),
  ]);
  printer.print({
    simple: () => rows.map((row) => `${row.join(", ")}\n`).join(""),
    table: () => table(["endpoint", "hash", "hash_revision"], rows),
    json: () => {
      const list = responses.map(({ endpoint, response }) => {
        const text = jsonLine(maintenance.hashKv.response, response).trimEnd();
        return `{"Endpoint":${JSON.stringify(endpoint)},"HashKV":${text}}`;
      });
      return `${list.length === 0 ? "null" : `[${list.join(",")}]`}\n`;
    },
    fields: () => responses.map(({ endpoint, response }) => hashFields(endpoint, response, printer)).join(""),
  });
  if (failure !== undefined) throw new ExitError(ExitCode.error, failure);
}

function hashFields(endpoint: string, response: WithHeader<HashKVResponse>, printer: Printer): string {
  const { header, hash, hashRevision } = response;
  const first = `${printer.header(header)}"Endpoint" : ${quote(endpoint)}\n`;
  return `${first}"Hash" : ${hash}\n"HashRevision" : ${hashRevision}\n\n`;
}
