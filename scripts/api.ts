/**
 * Holds this build to the promise of every release: its exports, commands, flags, routes and metrics are still there.
 * What each release offered is committed in `tests/releases/testdata/NAME/`. It also fails on what the API has gained
 * by accident (api/surface.ts).
 *
 *   node build/scripts/api.js                             check this build against all releases
 *   node build/scripts/api.js --record NAME [CHECKOUT]    record a release from its built checkout (default: this one)
 */

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { repository } from "../harness/repository.js";
import { acceptedBreaks } from "./api/accepted.js";
import { compareReports } from "./api/compare.js";
import { readPackages } from "./api/read-packages.js";
import { readPrograms } from "./api/read-programs.js";
import { formatReport, type Report } from "./api/report.js";
import { accidentalAdditions, type Manual } from "./api/surface.js";

const releases = join(repository, "tests/releases/testdata");

async function record(name: string, checkout: string): Promise<void> {
  const directory = join(releases, name);
  mkdirSync(directory, { recursive: true });
  for (const [each, report] of readPackages(checkout).promised) {
    writeFileSync(join(directory, `${each}.json`), formatReport(report));
  }
  writeFileSync(join(directory, "programs.txt"), `${(await readPrograms(checkout)).join("\n")}\n`);
}

function breaksOf(release: string, reports: ReadonlyMap<string, Report>, programs: ReadonlySet<string>): Set<string> {
  const breaks = readdirSync(join(releases, release)).flatMap((file) => {
    const text = readFileSync(join(releases, release, file), "utf8");
    if (file === "programs.txt") {
      const lines = text.trim().split("\n");
      return lines.filter((line) => !programs.has(line)).map((line) => `${line}: is gone`);
    }
    return compareReports(
      JSON.parse(text) as Report,
      reports.get(basename(file, ".json")) ?? { exports: {}, types: {} },
    );
  });
  return new Set(breaks);
}

function releasedReports(): readonly Report[] {
  return readdirSync(releases, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".json"))
    .map((file) => JSON.parse(readFileSync(join(releases, file), "utf8")) as Report);
}

/** The pages that describe the libraries to their users. */
function manual(): Manual {
  const read = (page: string): string => readFileSync(join(repository, page), "utf8");
  const guides = readdirSync(join(repository, "docs/guides")).map((file) => `docs/guides/${file}`);
  const pages = [...guides, "packages/client/README.md", "packages/raft/README.md"];
  return { apiPage: read("docs/reference/api.md"), guides: pages.filter((page) => page.endsWith(".md")).map(read) };
}

async function check(): Promise<void> {
  const { exported, promised } = readPackages(repository);
  const programs = new Set(await readPrograms(repository));
  const unused = new Set(acceptedBreaks);
  const names = readdirSync(releases);
  let failed = 0;
  for (const release of names) {
    const all = [...breaksOf(release, exported, programs)];
    for (const line of all) unused.delete(line);
    const breaks = all.filter((line) => !acceptedBreaks.includes(line));
    for (const line of breaks) console.log(`${release}: ${line}`);
    if (breaks.length > 0) failed++;
  }
  for (const line of unused) console.log(`note: this accepted break no longer occurs: ${line}`);
  const surfaces = { released: releasedReports(), exported: [...exported.values()], promised: [...promised.values()] };
  const additions = accidentalAdditions(surfaces, manual());
  for (const line of additions) console.log(line);
  if (additions.length > 0) failed++;
  console.log(`${names.length + 1 - failed} passed, ${failed} failed`);
  process.exitCode = failed === 0 ? 0 : 1;
}

const { values, positionals } = parseArgs({ options: { record: { type: "string" } }, allowPositionals: true });
await (values.record === undefined ? check() : record(values.record, resolve(positionals[0] ?? repository)));
