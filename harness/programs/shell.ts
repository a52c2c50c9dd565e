/** Runs a command line as a user types it, with our programs first on the path. */

import { execFile } from "node:child_process";
import { dirname, join } from "node:path";
import { memberEnvironment } from "../member.js";
import { repository } from "../repository.js";
import type { Outcome } from "./etcdctl.js";

/** A pipeline fails if any of its commands does. */
export function shell(
  script: string,
  variables: Readonly<Record<string, string>> = {},
  cwd?: string,
): Promise<Outcome> {
  const path = [join(repository, "bin"), dirname(process.execPath), process.env["PATH"]].join(":");
  const env = { ...memberEnvironment, PATH: path, ...variables };
  return new Promise((resolve) => {
    const child = execFile("bash", ["--norc", "-o", "pipefail", "-c", script], { env, cwd }, (_failure, out, error) =>
      resolve({ exit: child.exitCode ?? -1, out, error }),
    );
  });
}
