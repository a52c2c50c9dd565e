import { auth } from "@etcd-ts/api";
import { badArguments, flag, stringFlag } from "@etcd-ts/cli";
import type { Command, Context } from "../context.js";
import { groups } from "./groups.js";
import { done, only, printRole } from "./role.js";

export const userCommand: Command = {
  name: "user",
  short: "User related commands. Use `etcdctl user --help` to see subcommands",
  long: "User related commands",
  group: groups.authentication,
  commands: [
    {
      name: "add",
      usage: "<user name or user:password> [options]",
      short: "Adds a new user",
      flags: [
        flag("interactive", "Read password from stdin instead of interactive terminal", { default: "true" }),
        stringFlag("new-user-password", "Supply password from the command line flag"),
        flag("no-password", "Create a user without password (CN based auth only)"),
      ],
      run: async (context) => {
        const argument = only(context.args, "user add command requires user name as its argument");
        const { name, password } = await newUser(argument, context);
        const { client, printer } = await context.connect();
        const response = await client.auth.userAdd(name, password);
        done(printer, auth.userAdd.response, response, `User ${name} created\n`);
      },
    },
    {
      name: "delete",
      usage: "<user name>",
      short: "Deletes a user",
      run: async (context) => {
        const name = only(context.args, "user delete command requires user name as its argument");
        const { client, printer } = await context.connect();
        const response = await client.auth.userDelete(name);
        done(printer, auth.userDelete.response, response, `User ${name} deleted\n`);
      },
    },
    {
      name: "get",
      usage: "<user name> [options]",
      short: "Gets detailed information of a user",
      flags: [flag("detail", "Show permissions of roles granted to the user")],
      run: async ({ args, flags, connect, io }) => {
        const name = only(args, "user get command requires user name as its argument");
        const { client, printer } = await connect();
        const response = await client.auth.userGet(name);
        if (flags.bool("detail")) {
          io.out(`User: ${name}\n`);
          for (const role of response.roles) {
            io.out("\n");
            printRole(role, await client.auth.roleGet(role), printer);
          }
          return;
        }
        printer.message(auth.userGet.response, response, {
          simple: () => `User: ${name}\nRoles:${response.roles.map((role) => ` ${role}`).join("")}\n`,
        });
      },
    },
    {
      name: "grant-role",
      usage: "<user name> <role name>",
      short: "Grants a role to a user",
      run: async (context) => {
        const [name, role] = context.args;
        if (name === undefined || role === undefined || context.args.length > 2) {
          throw badArguments("user grant command requires user name and role name as its argument");
        }
        const { client, printer } = await context.connect();
        const response = await client.auth.userGrantRole(name, role);
        done(printer, auth.userGrantRole.response, response, `Role ${role} is granted to user ${name}\n`);
      },
    },
    {
      name: "list",
      short: "Lists all users",
      run: async ({ args, connect }) => {
        if (args.length > 0) throw badArguments("user list command requires no arguments");
        const { client, printer } = await connect();
        const response = await client.auth.userList();
        printer.message(auth.userList.response, response, {
          simple: () => response.users.map((user) => `${user}\n`).join(""),
        });
      },
    },
    {
      name: "passwd",
      usage: "<user name> [options]",
      short: "Changes password of user",
      flags: [
        flag("interactive", "If true, read password from stdin instead of interactive terminal", { default: "true" }),
      ],
      run: async (context) => {
        const name = only(context.args, "user passwd command requires user name as its argument");
        const password = await readNewPassword(name, context);
        const { client, printer } = await context.connect();
        const response = await client.auth.userChangePassword(name, password);
        done(printer, auth.userChangePassword.response, response, "Password updated\n");
      },
    },
    {
      name: "revoke-role",
      usage: "<user name> <role name>",
      short: "Revokes a role from a user",
      run: async (context) => {
        const [name, role] = context.args;
        if (name === undefined || role === undefined || context.args.length > 2) {
          throw badArguments("user revoke-role requires user name and role name as its argument");
        }
        const { client, printer } = await context.connect();
        const response = await client.auth.userRevokeRole(name, role);
        done(printer, auth.userRevokeRole.response, response, `Role ${role} is revoked from user ${name}\n`);
      },
    },
  ],
};

interface NewUser {
  readonly name: string;
  /** undefined: a user known by its certificate only. */
  readonly password: string | undefined;
}

async function newUser(argument: string, context: Context): Promise<NewUser> {
  const { flags } = context;
  if (flags.bool("no-password")) return { name: argument, password: undefined };
  const given = flags.string("new-user-password");
  if (given !== "") return { name: argument, password: given };
  const colon = argument.indexOf(":");
  if (colon < 0) return { name: argument, password: await readNewPassword(argument, context) };
  const name = argument.slice(0, colon);
  if (name === "") throw badArguments("empty user name is not allowed");
  return { name, password: argument.slice(colon + 1) };
}

async function readNewPassword(name: string, { flags, io }: Context): Promise<string> {
  if (!flags.bool("interactive")) {
    // Not all there is to read: a terminal, or a pipe that stays open, has no end.
    const { value } = await io.lines().next();
    return value ?? "";
  }
  const password = await io.readPassword(`Password of ${name}: `);
  if (password === "") throw badArguments("empty password");
  const again = await io.readPassword(`Type password of ${name} again for confirmation: `);
  if (password !== again) throw badArguments("given passwords are different");
  return password;
}
