import { auth, bytesFromLatin1, equalBytes, latin1FromBytes, prefixRangeEnd } from "@etcd-ts/api";
import { type Permission, Permission_Type } from "@etcd-ts/api/authpb";
import { type AuthRoleGetResponse, createResponseHeader, type ResponseHeader } from "@etcd-ts/api/etcdserverpb";
import type { FlagValues } from "@etcd-ts/cli";
import { badArguments, flag, quote } from "@etcd-ts/cli";
import type { WithHeader } from "@etcd-ts/client";
import { argumentBytes } from "../arguments.js";
import type { Command } from "../context.js";
import type { PrintCodec, Printer } from "../printer.js";
import { groups } from "./groups.js";

const permissionNames: Readonly<Record<number, string>> = { 0: "READ", 1: "WRITE", 2: "READWRITE" };
const openEnd = Uint8Array.of(0);
/** What the role root may read and write, without having a permission. */
const everything = "\t[, <open ended>\n";

export const roleCommand: Command = {
  name: "role",
  short: "Role related commands. Use `etcdctl role --help` to see subcommands",
  long: "Role related commands",
  group: groups.authentication,
  commands: [
    {
      name: "add",
      usage: "<role name>",
      short: "Adds a new role",
      run: async (context) => {
        const name = only(context.args, "role add command requires role name as its argument");
        const { client, printer } = await context.connect();
        const response = await client.auth.roleAdd(name);
        done(printer, auth.roleAdd.response, response, `Role ${name} created\n`);
      },
    },
    {
      name: "delete",
      usage: "<role name>",
      short: "Deletes a role",
      run: async (context) => {
        const name = only(context.args, "role delete command requires role name as its argument");
        const { client, printer } = await context.connect();
        const response = await client.auth.roleDelete(name);
        done(printer, auth.roleDelete.response, response, `Role ${name} deleted\n`);
      },
    },
    {
      name: "get",
      usage: "<role name>",
      short: "Gets detailed information of a role",
      run: async ({ args, connect }) => {
        const name = only(args, "role get command requires role name as its argument");
        const { client, printer } = await connect();
        printRole(name, await client.auth.roleGet(name), printer);
      },
    },
    {
      name: "grant-permission",
      usage: "[options] <role name> <permission type> <key> [endkey]",
      short: "Grants a key to a role",
      flags: [
        flag("prefix", "grant a prefix permission"),
        flag(
          "from-key",
          "grant a permission of keys that are greater than or equal to the given key using byte compare",
        ),
      ],
      run: async (context) => {
        const [name, type, key, end] = context.args;
        if (name === undefined || type === undefined || key === undefined) {
          throw badArguments(
            "role grant command requires role name, permission type, and key [endkey] as its argument",
          );
        }
        const permission = type.toUpperCase();
        if (permission !== "READ" && permission !== "WRITE" && permission !== "READWRITE") {
          throw badArguments(`invalid permission type: ${type}`);
        }
        const granted = { type: permission, ...permittedRange(key, end, context.flags) } as const;
        const { client, printer } = await context.connect();
        const response = await client.auth.roleGrantPermission(name, granted);
        done(printer, auth.roleGrantPermission.response, response, `Role ${name} updated\n`);
      },
    },
    {
      name: "list",
      short: "Lists all roles",
      run: async ({ args, connect }) => {
        if (args.length > 0) throw badArguments("role list command requires no arguments");
        const { client, printer } = await connect();
        const response = await client.auth.roleList();
        printer.message(auth.roleList.response, response, {
          simple: () => response.roles.map((role) => `${role}\n`).join(""),
          fields: () =>
            `${printer.header(response.header)}"Roles" :${response.roles.map((role) => ` ${quote(role)}`).join("")}\n`,
        });
      },
    },
    {
      name: "revoke-permission",
      usage: "<role name> <key> [endkey]",
      short: "Revokes a key from a role",
      flags: [
        flag("prefix", "revoke a prefix permission"),
        flag(
          "from-key",
          "revoke a permission of keys that are greater than or equal to the given key using byte compare",
        ),
      ],
      run: async (context) => {
        const [name, key, end] = context.args;
        if (name === undefined || key === undefined) {
          throw badArguments("role revoke-permission command requires role name and key [endkey] as its argument");
        }
        const range = permittedRange(key, end, context.flags);
        const { client, printer } = await context.connect();
        const response = await client.auth.roleRevokePermission(name, range.key, { rangeEnd: range.rangeEnd });
        done(printer, auth.roleRevokePermission.response, response, revoked(name, key, range.rangeEnd));
      },
    },
  ],
};

export function only(args: readonly string[], message: string): string {
  const [first] = args;
  if (first === undefined || args.length > 1) throw badArguments(message);
  return first;
}

/** The output for a response that only confirms success. */
export function done<M extends { readonly header: ResponseHeader | undefined }>(
  printer: Printer,
  codec: PrintCodec<M>,
  response: M,
  text: string,
): void {
  printer.message(codec, response, {
    simple: () => text,
    fields: () => printer.header(response.header ?? createResponseHeader()),
  });
}

interface PermittedRange {
  readonly key: Uint8Array;
  /** Exclusive; undefined: the key alone. */
  readonly rangeEnd: Uint8Array | undefined;
}

/** An empty key stands for the first one there is. Source: etcdctl's `role`, by its errors. */
function permittedRange(key: string, end: string | undefined, flags: FlagValues): PermittedRange {
  const [prefix, fromKey] = [flags.bool("prefix"), flags.bool("from-key")];
  if (prefix && fromKey && (key === "" || end === undefined)) {
    throw badArguments("--from-key and --prefix flags are mutually exclusive");
  }
  if (key === "") return { key: openEnd, rangeEnd: prefix || fromKey ? openEnd : undefined };
  const from = argumentBytes(key);
  if (end === undefined) return { key: from, rangeEnd: prefix ? prefixRangeEnd(from) : fromKey ? openEnd : undefined };
  if (prefix || fromKey) {
    throw badArguments(`unexpected endkey argument with ${prefix ? "--prefix" : "--from-key"} flag`);
  }
  return { key: from, rangeEnd: argumentBytes(end) };
}

function revoked(role: string, key: string, end: Uint8Array | undefined): string {
  if (end === undefined || end.length === 0) return `Permission of key ${key} is revoked from role ${role}\n`;
  const text = equalBytes(end, openEnd) ? "<open ended>" : `${Buffer.from(end)})`;
  return `Permission of range [${key}, ${text} is revoked from role ${role}\n`;
}

export function printRole(name: string, response: WithHeader<AuthRoleGetResponse>, printer: Printer): void {
  const { header, perm } = response;
  const lines = (types: readonly number[]): string =>
    perm
      .filter(({ permType }) => types.includes(permType))
      .map((permission) => `\t${rangeText(permission)}\n`)
      .join("");
  printer.message(auth.roleGet.response, response, {
    simple: () => {
      if (name === "root" && perm.length === 0) return `Role root\nKV Read:\n${everything}KV Write:\n${everything}`;
      const read = lines([Permission_Type.READ, Permission_Type.READWRITE]);
      const write = lines([Permission_Type.WRITE, Permission_Type.READWRITE]);
      printer.out.text(`Role ${name}\n`);
      return bytesFromLatin1(`KV Read:\n${read}KV Write:\n${write}`);
    },
    fields: () =>
      printer.header(header) +
      perm
        .map(({ permType, key, rangeEnd }) => {
          const type = permissionNames[permType] ?? String(permType);
          return `"PermType" :  ${type}\n"Key" : ${quote(key)}\n"RangeEnd" : ${quote(rangeEnd)}\n`;
        })
        .join(""),
  });
}

/** One character for each byte, because a key need not be UTF-8. */
function rangeText({ key, rangeEnd }: Permission): string {
  const start = latin1FromBytes(key);
  if (rangeEnd.length === 0) return start;
  const end = equalBytes(rangeEnd, openEnd) ? "<open ended>" : `${latin1FromBytes(rangeEnd)})`;
  const isPrefix = key.length > 0 && equalBytes(prefixRangeEnd(key), rangeEnd);
  return `[${start}, ${end}${isPrefix ? ` (prefix ${start})` : ""}`;
}
