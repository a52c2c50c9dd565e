/** Settles on the database that the snapshot is built from, and reads it with the help of all others. */

import { compareDatabases } from "./agreement.js";
import { rowsOfAppliedLog } from "./applied-log.js";
import { caughtUp } from "./caught-up.js";
import type { Report, SalvageFinding } from "./findings.js";
import type { NamedRows } from "./mended-rows.js";
import type { Plan, Start } from "./plan.js";
import { type Survey, survey } from "./rebuild.js";
import type { SalvageEnv } from "./source.js";

export interface Base {
  readonly start: Start;
  readonly surveyed: Survey;
  readonly findings: readonly SalvageFinding[];
}

/**
 * Another database takes the place of the plan's best one if it leads to the same index and loses less. Rejects when databases
 * that are not outvoted contradict each other.
 */
export async function chooseBase(env: SalvageEnv, plan: Plan, scratchDirectory: string, report: Report): Promise<Base> {
  const { best } = plan;
  const agreeing = agreeingWith(best, plan.others, report);
  let base = await surveyFrom(env, best, plan, scratchDirectory, report);
  for (const start of agreeing) {
    if (!base.surveyed.rows.hasLosses || best.end === undefined) break;
    if (start.end !== best.end || start.tables.isUnverified) continue;
    const other = await surveyFrom(env, start, plan, scratchDirectory, report);
    if (losesLess(other, base)) base = other;
  }
  const { start, surveyed, findings } = base;
  const { name, recorded } = start.source;
  // The others may contradict each other where the best one has lost its rows.
  if (start !== best)
    agreeingWith(
      start,
      agreeing.filter((other) => other !== start),
      report,
    );
  for (const each of [best, ...plan.others]) {
    const role = each === start ? "" : " is not the directory to start from";
    for (const drawback of each.drawbacks) report("warning", `${each.source.name}${role}: ${drawback}`);
  }
  for (const { kind, parts } of findings) report(kind, ...parts);
  if (surveyed.tables.isUnverified) {
    report("warning", `${name} has rows without checksums, whose damage is found only if they make no sense`);
  }
  if (recorded?.kind === "checksum" && agreeing.length === 0 && findings.length === 0 && !surveyed.rows.hasLosses) {
    report(
      "warning",
      `the rows of ${name} match their checksums, but its member has recorded damage: ${recorded.text}`,
    );
  }
  return base;
}

function agreeingWith(start: Start, others: readonly Start[], report: Report): readonly Start[] {
  return others.filter((other) => {
    if (other.source.isOutvoted) return false;
    const doubt = compareDatabases(start, other);
    if (doubt !== undefined) report("warning", `${start.source.name} and ${other.source.name} do not agree: ${doubt}`);
    return doubt === undefined;
  });
}

/** Turns to the logs only if the rows of the databases are not enough. */
async function surveyFrom(
  env: SalvageEnv,
  start: Start,
  plan: Plan,
  scratchDirectory: string,
  report: Report,
): Promise<Base> {
  const all = [plan.best, ...plan.others];
  const without = (one: Start): NamedRows[] =>
    all.filter((other) => other !== one).map(({ source }) => ({ ...source, isUnreliable: source.isOutvoted }));
  const others = without(start);
  const read = async (): Promise<Base> => {
    const findings: SalvageFinding[] = [];
    const surveyed = await survey(env, start.source, others, (kind, ...parts) => void findings.push({ kind, parts }));
    return { start, surveyed, findings };
  };
  let base = await read();
  for (const behind of all) {
    if (!base.surveyed.rows.hasLosses) break;
    const [from, to] = [behind.tables.applied, start.tables.applied];
    const entries = from && to && plan.logs.between(from, to);
    if (entries === undefined) continue;
    const directory = `${scratchDirectory}/behind-${all.indexOf(start)}-${all.indexOf(behind)}`;
    await env.disk.makeDirectory(directory);
    const { scheduled, finished } = start.tables.compaction;
    const lagging = { source: behind.source, others: without(behind), isCompacted: scheduled === finished };
    others.push(await caughtUp(env, lagging, entries, directory));
    await env.disk.remove(directory);
    base = await read();
  }
  for (const config of plan.configs) {
    if (!base.surveyed.rows.hasLosses) break;
    for await (const rows of rowsOfAppliedLog(env, start, config, `${scratchDirectory}/replayed`, report)) {
      others.push(rows);
      base = await read();
      if (!base.surveyed.rows.hasLosses) break;
    }
  }
  return base;
}

/** A row whose key is unknown makes many keys uncertain, so it outweighs any number of known ones. */
function losesLess(one: Base, other: Base): boolean {
  const doubtOf = ({ surveyed }: Base): number => surveyed.keys.doubt?.main ?? 0;
  const countOf = ({ surveyed: { keys, tables }, findings }: Base): number =>
    keys.lost.size +
    keys.uncertain.size +
    tables.lostLeases.length +
    findings.filter(({ kind }) => kind === "lost").length;
  return (doubtOf(one) - doubtOf(other) || countOf(one) - countOf(other)) < 0;
}
