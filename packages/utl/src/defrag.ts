import { type Command, ExitCode, ExitError, type Invocation, stringFlag, textOf } from "@etcd-ts/cli";
import { DataDirectory } from "./data-directory.js";
import type { ToolEnv } from "./tool-env.js";

export function defragCommand(env: ToolEnv): Command<Invocation> {
  return {
    name: "defrag",
    short: "Defragments the storage of the etcd",
    flags: [
      stringFlag("data-dir", "Required. Defragments a data directory not in use by etcd.", "", { required: true }),
    ],
    run: async ({ flags }) => {
      const path = flags.string("data-dir");
      try {
        await new DataDirectory(env, path, flags.durationMs("timeout")).rebuild();
      } catch (error) {
        throw new ExitError(ExitCode.error, `Failed to defragment etcd data[${path}] (${textOf(error)})`);
      }
    },
  };
}
