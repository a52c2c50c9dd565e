/** `npm run soak -- doctor [--kind ours|go] [CASE...]`: `etcdctl doctor` on faulty clusters, and the commands that it prints. */

import { parseArgs } from "node:util";
import { doctorCases } from "../../harness/operate/doctor.js";
import { removeAll } from "../../harness/operate/program.js";
import type { SoakResult } from "../soak.js";

export async function run(args: string[]): Promise<SoakResult> {
  const { values, positionals } = parseArgs({ args, options: { kind: { type: "string" } }, allowPositionals: true });
  const kinds = (["ours", "go"] as const).filter((kind) => kind === (values.kind ?? kind));
  const cases = Object.entries(doctorCases).filter(([name]) => positionals.length === 0 || positionals.includes(name));
  if (kinds.length * cases.length === 0) throw new Error(`the cases are ${Object.keys(doctorCases)}, on ours and go`);
  const totals = { passed: 0, failed: 0 };
  for (const kind of kinds) {
    for (const [name, check] of cases) {
      const error = await check(kind).catch(String);
      await removeAll();
      console.log(error === undefined ? `ok ${name} on ${kind}` : `FAILED ${name} on ${kind}: ${error}`);
      totals[error === undefined ? "passed" : "failed"]++;
    }
  }
  return totals;
}
