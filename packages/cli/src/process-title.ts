/** The name and the command line that `ps`, `pgrep` and `pidof` show of a program, to every user of the machine. */

import { writeFileSync } from "node:fs";
import { argumentsWithoutSecrets } from "./secrets.js";

/**
 * Shows the process as `program` with its arguments, without their passwords and tokens. `process.argv` stays as it is. Only
 * a program's entry calls this, so that a program which embeds a member keeps its name.
 */
export function nameProcess(program: string): void {
  process.title = [program, ...argumentsWithoutSecrets(process.argv.slice(2))].join(" ");
  try {
    // Linux has taken the first 15 bytes of the title as the name. Source: proc_pid_comm(5).
    writeFileSync("/proc/self/comm", program, { flag: "r+" });
  } catch {
    // Other systems have no such file, and a sandbox may refuse the write. The name then only begins with `program`.
  }
}
