/** `etcdctl doctor`: what is wrong with a cluster, and what to do about it. */

import { badArguments, ExitCode, ExitError } from "@etcd-ts/cli";
import type { Command } from "../context.js";
import { groups } from "./groups.js";

const exitCodes = { warning: 1, critical: 2 };

export const doctorCommand: Command = {
  name: "doctor",
  // "etcdctl do" means downgrade.
  needsWholeName: true,
  short: "Checks a cluster, with or without a quorum, and says what to do",
  long: `Checks a cluster, with or without a quorum, and says what to do.

It asks the endpoints and every member that they name, and changes nothing. It watches them work for under three
seconds, and checks quorum, members, links, alarms, disk latency, quota, compaction, backups, versions and certificates.
The exit code is 0 for a healthy cluster, 1 for warnings, and 2 for a critical problem or when no member responds.`,
  examples: "  etcdctl doctor --endpoints=10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379",
  group: groups.maintenance,
  run: async (context) => {
    if (context.args.length > 0) throw badArguments("doctor command accepts no arguments");
    const connected = await context.connect();
    const { printer, timed } = connected;
    if (timed.timeoutMs <= 0) throw badArguments("--command-timeout must be positive");
    if (printer.format === "fields" || printer.format === "protobuf") {
      throw new ExitError(ExitCode.badFeature, `${printer.format} not supported as output format`);
    }
    const [{ diagnose }, { diagnosisJson, diagnosisText }] = await Promise.all([
      import("../doctor/diagnose.js"),
      import("../doctor/output.js"),
    ]);
    const diagnosis = await diagnose(context, { ...connected, timed: { timeoutMs: Math.ceil(timed.timeoutMs) } });
    const text = (): string => diagnosisText(diagnosis, context.io.outputColumns);
    printer.print({ simple: text, table: text, json: () => diagnosisJson(diagnosis) });
    if (diagnosis.status !== "healthy") throw new ExitError(exitCodes[diagnosis.status], "");
  },
};
