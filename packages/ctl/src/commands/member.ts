import { cluster } from "@etcd-ts/api";
import type { Member, ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { badArguments, ExitCode, ExitError, flag, hexId, quote, stringFlag, table } from "@etcd-ts/cli";
import { memberId } from "../arguments.js";
import type { Command } from "../context.js";
import { encoded, jsonLine, type PrintCodec, type Printer } from "../printer.js";
import { groups } from "./groups.js";
import { replaceCommand } from "./member-replace.js";
import { givenUrls, peerUrls, startVariables } from "./new-member.js";

export const memberCommand: Command = {
  name: "member",
  short: "Membership related commands. Use `etcdctl member --help` to see subcommands",
  long: "Membership related commands",
  group: groups.maintenance,
  commands: [
    {
      name: "add",
      usage: "<memberName> [options]",
      short: "Adds a member into the cluster",
      flags: [
        stringFlag("peer-urls", "comma separated peer URLs for the new member."),
        flag("learner", "indicates if the new member is raft learner"),
      ],
      run: async ({ args, flags, connect }) => {
        const [name] = args;
        if (name === undefined) throw badArguments("member name not provided");
        if (args.length > 1) throw badArguments(`too many arguments${meantUrls(args)}`);
        const given = givenUrls(flags);
        const { client, printer, timed } = await connect();
        const urls = peerUrls(given);
        const response = await client.cluster.memberAdd(urls, { ...timed, learner: flags.bool("learner") });
        const id = response.member?.id ?? 0n;
        print(printer, cluster.memberAdd.response, response, () => {
          return [
            `Member ${padded(id)} added ${response.member?.isLearner === true ? "as learner " : ""}to cluster ${padded(response.header.clusterId)}\n\n`,
            startVariables(response.members, { id, name, peerUrls: given }),
          ].join("");
        });
      },
    },
    {
      name: "list",
      short: "Lists all members in the cluster",
      long: `Lists all members in the cluster. The simple format has a line for each, with the columns of the table
separated by commas: ID, Status, Name, Peer Addrs, Client Addrs, Is Learner.`,
      flags: [stringFlag("consistency", "Linearizable(l) or Serializable(s)", "l")],
      run: async ({ flags, connect }) => {
        const consistency = flags.string("consistency");
        if (consistency !== "l" && consistency !== "s") {
          throw new ExitError(ExitCode.badFeature, `unknown consistency flag ${quote(consistency)}`);
        }
        const { clientOf, endpoints, printer, timed } = await connect();
        const client = clientOf(...endpoints);
        const response = await client.cluster.memberList({ ...timed, linearizable: consistency === "l" });
        const rows = response.members.map(row);
        print(
          printer,
          cluster.memberList.response,
          response,
          () => rows.map((cells) => `${cells.join(", ")}\n`).join(""),
          {
            fields: () =>
              printer.header(response.header) + response.members.map((member) => fields(member, printer)).join(""),
            table: () => table(["ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner"], rows),
          },
        );
      },
    },
    {
      name: "promote",
      usage: "<memberID>",
      short: "Promotes a non-voting member in the cluster",
      run: async ({ args, connect }) => {
        const id = idArgument(args);
        const { client, printer, timed } = await connect();
        const response = await client.cluster.memberPromote(id, timed);
        print(printer, cluster.memberPromote.response, response, () => outcome(id, "promoted in", response.header));
      },
    },
    {
      name: "remove",
      usage: "<memberID>",
      short: "Removes a member from the cluster",
      run: async ({ args, connect }) => {
        const id = idArgument(args);
        const { client, printer, timed } = await connect();
        const response = await client.cluster.memberRemove(id, timed);
        print(printer, cluster.memberRemove.response, response, () => outcome(id, "removed from", response.header));
      },
    },
    replaceCommand,
    {
      name: "update",
      usage: "<memberID> [options]",
      short: "Updates a member in the cluster",
      flags: [stringFlag("peer-urls", "comma separated peer URLs for the updated member.")],
      run: async ({ args, flags, connect }) => {
        const id = idArgument(args);
        const given = givenUrls(flags);
        const { client, printer, timed } = await connect();
        const response = await client.cluster.memberUpdate(id, peerUrls(given), timed);
        print(printer, cluster.memberUpdate.response, response, () => outcome(id, "updated in", response.header));
      },
    },
  ],
};

function idArgument(args: readonly string[]): bigint {
  const [text] = args;
  if (text === undefined || args.length > 1) throw badArguments("member ID is not provided");
  return memberId(text);
}

function meantUrls(args: readonly string[]): string {
  const urls = args.filter((arg) => arg.toLowerCase().startsWith("http"));
  return urls.map((url) => `, did you mean --peer-urls=${url}`).join("");
}

function padded(id: bigint): string {
  return hexId(id).padStart(16, " ");
}

function outcome(id: bigint, what: string, { clusterId }: ResponseHeader): string {
  return `Member ${padded(id)} ${what} cluster ${padded(clusterId)}\n`;
}

function row({ id, name, peerUrls: peers, clientUrls, isLearner }: Member): string[] {
  const status = name === "" ? "unstarted" : "started";
  return [hexId(id), status, name, peers.join(","), clientUrls.join(","), String(isLearner)];
}

function fields(member: Member, printer: Printer): string {
  return [
    `"ID" : ${printer.id(member.id)}\n"Name" : ${quote(member.name)}\n`,
    ...member.peerUrls.map((url) => `"PeerURL" : ${quote(url)}\n`),
    ...member.clientUrls.map((url) => `"ClientURL" : ${quote(url)}\n`),
    `"IsLearner" : ${member.isLearner}\n\n`,
  ].join("");
}

function print<M extends object>(
  printer: Printer,
  codec: PrintCodec<M>,
  response: M,
  simple: () => string,
  rest: { readonly fields?: () => string; readonly table?: () => string } = {},
): void {
  printer.print({
    simple,
    json: () => (printer.hex ? withHexIds(jsonLine(codec, response)) : jsonLine(codec, response)),
    protobuf: () => encoded(codec, response),
    ...rest,
  });
}

/** `--hex` makes strings of the ids in JSON too. */
function withHexIds(json: string): string {
  return json.replace(/"(cluster_id|member_id|ID)":(\d+)/g, (_all, name, id) => `"${name}":"${hexId(BigInt(id))}"`);
}
