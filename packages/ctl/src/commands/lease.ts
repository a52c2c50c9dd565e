import { lease, toJson } from "@etcd-ts/api";
import type { LeaseKeepAliveResponse, ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { createResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { badArguments, ExitCode, ExitError, flag, parseInt64 } from "@etcd-ts/cli";
import { isEtcdError } from "@etcd-ts/client";
import { leaseId } from "../arguments.js";
import type { Command } from "../context.js";
import { messageOf } from "../error-text.js";
import { encoded, headerCodec, leaseHex, type Printer } from "../printer.js";
import { groups } from "./groups.js";

export const leaseCommand: Command = {
  name: "lease",
  short: "Lease related commands. Use `etcdctl lease --help` to see subcommands",
  long: "Lease related commands",
  group: groups.keyValue,
  commands: [
    {
      name: "grant",
      usage: "<ttl>",
      short: "Creates leases",
      run: async ({ args, connect }) => {
        const [text] = args;
        if (text === undefined || args.length > 1) throw badArguments("lease grant command needs TTL argument");
        const ttl = ttlOf(text);
        const { client, printer, timed } = await connect();
        const response = await client.lease.grant(ttl, timed).catch((error: unknown) => {
          throw new ExitError(ExitCode.error, `failed to grant lease (${messageOf(error)})`);
        });
        const { header, id, ttl: granted, error } = response;
        printer.print({
          simple: () => `lease ${leaseHex(id)} granted with TTL(${granted}s)\n`,
          fields: () => `${printer.header(header)}"ID" : ${printer.leaseId(id)}\n"TTL" : ${granted}\n`,
          json: () => flat(header, `"ID":${id},"TTL":${granted},"Error":${JSON.stringify(error)}`),
          protobuf: () => encoded(headerCodec, header),
        });
      },
    },
    {
      name: "keep-alive",
      usage: "[options] <leaseID>",
      short: "Keeps leases alive (renew)",
      flags: [flag("once", "Resets the keep-alive time to its original value and exits immediately")],
      run: async ({ args, flags, connect, io }) => {
        const [text] = args;
        if (text === undefined || args.length > 1) {
          throw badArguments("lease keep-alive command needs lease ID as argument");
        }
        const id = leaseId(text, "bad lease ID arg");
        const { client, printer } = await connect();
        if (flags.bool("once")) {
          return printKeepAlive(await badConnection(client.lease.keepAliveOnce(id)), printer);
        }
        try {
          for await (const response of client.lease.keepAlive(id)) printKeepAlive(response, printer);
        } catch (error) {
          if (!isEtcdError(error) || error.reason !== "leaseNotFound") throw error;
        }
        if (printer.format === "simple") io.out(`lease ${leaseHex(id)} expired or revoked.\n`);
      },
    },
    {
      name: "list",
      short: "List all active leases",
      run: async ({ connect }) => {
        const { client, printer } = await connect();
        const { header, leases } = await badConnection(client.lease.list());
        printer.print({
          simple: () => `found ${leases.length} leases\n${leases.map(({ id }) => `${leaseHex(id)}\n`).join("")}`,
          fields: () => printer.header(header) + leases.map(({ id }) => `"ID" : ${printer.leaseId(id)}\n`).join(""),
          json: () => flat(header, `"leases":[${leases.map(({ id }) => `{"id":${id}}`).join(",")}]`),
          protobuf: () => encoded(headerCodec, header),
        });
      },
    },
    {
      name: "revoke",
      usage: "<leaseID>",
      short: "Revokes leases",
      run: async ({ args, connect }) => {
        const [text] = args;
        if (text === undefined || args.length > 1) throw badArguments("lease revoke command needs 1 argument");
        const id = leaseId(text, "bad lease ID arg");
        const { client, printer, timed } = await connect();
        const response = await client.lease.revoke(id, timed).catch((error: unknown) => {
          throw new ExitError(ExitCode.error, `failed to revoke lease (${messageOf(error)})`);
        });
        printer.message(lease.leaseRevoke.response, response, {
          simple: () => `lease ${leaseHex(id)} revoked\n`,
          fields: () => printer.header(response.header),
        });
      },
    },
    {
      name: "timetolive",
      usage: "<leaseID> [options]",
      short: "Get lease information",
      flags: [flag("keys", "Get keys attached to this lease")],
      run: async ({ args, flags, connect }) => {
        const [text] = args;
        if (text === undefined || args.length > 1) {
          throw badArguments("lease timetolive command needs lease ID as argument");
        }
        const keys = flags.bool("keys");
        const asked = leaseId(text, "bad lease ID arg");
        const { client, printer } = await connect();
        const response = await badConnection(client.lease.timeToLive(asked, { keys }));
        const { header, id, ttl, grantedTtl } = response;
        const { out } = printer;
        printer.print({
          simple: () => {
            if (grantedTtl === 0 && ttl === -1) return `lease ${leaseHex(id)} already expired\n`;
            out.text(`lease ${leaseHex(id)} granted with TTL(${grantedTtl}s), remaining(${ttl}s)`);
            if (!keys) return "\n";
            out.text(", attached keys([");
            response.keys.forEach((key, at) => {
              if (at > 0) out.text(" ");
              out.bytes(key);
            });
            return "])\n";
          },
          fields: () => {
            out.text(`${printer.header(header)}"ID" : ${printer.leaseId(id)}\n`);
            out.text(`"TTL" : ${ttl}\n"GrantedTTL" : ${grantedTtl}\n`);
            for (const key of response.keys) printer.quotedField("", "Key", key);
          },
          json: () => {
            out.text(`{${headerMembers(header)},"id":${id},"ttl":${ttl},"granted-ttl":${grantedTtl},"keys":`);
            printer.jsonList(response.keys, (key) => {
              out.text('"');
              out.base64(key);
              out.text('"');
            });
            out.text("}\n");
          },
          protobuf: () => encoded(headerCodec, header),
        });
      },
    },
  ],
};

function ttlOf(text: string): number {
  try {
    return Number(parseInt64(text));
  } catch (error) {
    throw badArguments(`bad TTL (${messageOf(error)})`);
  }
}

/** Go's client puts the header's members beside the others. */
function flat(header: ResponseHeader, members: string): string {
  return `{${headerMembers(header)},${members}}\n`;
}

function headerMembers(header: ResponseHeader): string {
  return toJson(headerCodec, header, "go").slice(1, -1);
}

async function badConnection<T>(response: Promise<T>): Promise<T> {
  try {
    return await response;
  } catch (error) {
    throw new ExitError(ExitCode.badConnection, messageOf(error));
  }
}

function printKeepAlive({ header, id, ttl }: LeaseKeepAliveResponse, printer: Printer): void {
  const known = header ?? createResponseHeader();
  printer.print({
    simple: () => `lease ${leaseHex(id)} keepalived with TTL(${ttl})\n`,
    fields: () => `${printer.header(known)}"ID" : ${printer.leaseId(id)}\n"TTL" : ${ttl}\n`,
    json: () => flat(known, `"ID":${id},"TTL":${ttl}`),
    protobuf: () => encoded(headerCodec, known),
  });
}
