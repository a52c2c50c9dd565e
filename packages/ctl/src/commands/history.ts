/** `etcdctl history`: how a key has changed, and who changed it. */

import { badArguments, ExitCode, ExitError } from "@etcd-ts/cli";
import type { Command } from "../context.js";
import { groups } from "./groups.js";

export const historyCommand: Command = {
  name: "history",
  // "etcdctl h" means help.
  needsWholeName: true,
  escapesOutput: true,
  usage: "[options] <key> [<audit log>...]",
  short: "Shows each change of a key since the last compaction, and who made it",
  long: `Shows each change of a key since the last compaction, and who made it.

Each change has its revision, its difference, and its time where a member knows it. A member logs only the calls that it
has served, so give the audit logs of all members, with their rotated files. The command then names the user and the
address of each change, and says where the logs have a gap.`,
  examples: "  etcdctl history config/main\n  etcdctl history config/main m1/audit.log* m2/audit.log* m3/audit.log*",
  group: groups.keyValue,
  run: async ({ args: [key = "", ...auditLogs], connect }) => {
    if (key === "") throw badArguments("history command needs a key");
    const connected = await connect();
    const { printer } = connected;
    if (printer.format !== "simple" && printer.format !== "json") {
      throw new ExitError(ExitCode.badFeature, `${printer.format} not supported as output format`);
    }
    const [{ readHistory }, { readAuditLogs }, { historyJson, historyText }] = await Promise.all([
      import("../history/changes.js"),
      import("../history/audit-logs.js"),
      import("../history/output.js"),
    ]);
    const history = await readHistory(key, connected);
    const audit = auditLogs.length === 0 ? undefined : await readAuditLogs(auditLogs, history);
    printer.print({ simple: () => historyText(history, audit, printer), json: () => historyJson(history, audit) });
  },
};
