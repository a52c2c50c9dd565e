import { auth } from "@etcd-ts/api";
import { badArguments } from "@etcd-ts/cli";
import { isEtcdError } from "@etcd-ts/client";
import type { Command } from "../context.js";
import { groups } from "./groups.js";

export const authCommand: Command = {
  name: "auth",
  short: "Enable or disable authentication. Use `etcdctl auth --help` to see subcommands",
  long: "Enable or disable authentication",
  group: groups.authentication,
  commands: [
    {
      name: "disable",
      short: "Disables authentication",
      run: async ({ args, connect, io }) => {
        if (args.length > 0) throw badArguments("auth disable command does not accept any arguments");
        const { client, timed } = await connect();
        await client.auth.disable(timed);
        // Whatever `--write-out` says, as etcdctl.
        io.out("Authentication Disabled\n");
      },
    },
    {
      name: "enable",
      short: "Enables authentication",
      run: async ({ args, connect, io }) => {
        if (args.length > 0) throw badArguments("auth enable command does not accept any arguments");
        const { client, timed } = await connect();
        for (;;) {
          try {
            await client.auth.enable(timed);
            return io.out("Authentication Enabled\n");
          } catch (error) {
            if (!isEtcdError(error) || error.reason !== "rootRoleNotExist") throw error;
            // The root user lacks its role: it gets it, and the cluster is asked again.
            await client.auth.roleAdd("root", timed).catch((cause: unknown) => {
              if (!isEtcdError(cause) || cause.reason !== "roleAlreadyExist") throw cause;
            });
            await client.auth.userGrantRole("root", "root", timed);
          }
        }
      },
    },
    {
      name: "status",
      short: "Returns authentication status",
      run: async ({ args, connect }) => {
        if (args.length > 0) throw badArguments("auth status command does not accept any arguments");
        const { client, printer, timed } = await connect();
        const response = await client.auth.status(timed);
        printer.message(auth.authStatus.response, response, {
          simple: () => `Authentication Status: ${response.enabled}\nAuthRevision: ${response.authRevision}\n`,
        });
      },
    },
  ],
};
