/** `npm run lint`: fails when a tracked file breaks the rules of `check-imports/zones.ts`. */

import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { librariesOf, type Manifest } from "../harness/packaging/manifests.js";
import { checkRepository, type Violation } from "./check-imports/rules.js";
import { isIncluded } from "./library/included.js";

const fileBytesMax = 4 * 1024 * 1024;

function trackedFiles(): ReadonlyMap<string, string> {
  const listed = execFileSync("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], {
    encoding: "utf8",
    maxBuffer: 64 * 1024 * 1024,
  });
  const files = new Map<string, string>();
  for (const path of new Set(listed.split("\0"))) {
    if (path === "") continue;
    const bytes = readTracked(path);
    if (bytes === undefined || bytes.length > fileBytesMax || bytes.includes(0)) continue;
    files.set(path, bytes.toString("utf8"));
  }
  return files;
}

/** Undefined when the file was deleted but is still in the index, or is a directory. */
function readTracked(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch (error) {
    if (error instanceof Error && "code" in error && (error.code === "ENOENT" || error.code === "EISDIR"))
      return undefined;
    throw error;
  }
}

/** The root package ships the server and its parts as `etcd-ts/server`, so it has to name their libraries itself. */
function missingLibraries(): readonly Violation[] {
  const { dependencies = {} } = JSON.parse(readFileSync("package.json", "utf8")) as Manifest;
  return Object.entries(librariesOf("server"))
    .filter(([name, range]) => dependencies[name] !== range && !isIncluded(name))
    .map(([name, range]) => {
      const message = `the server needs "${name}": "${range}"; add it to these dependencies too`;
      return { path: "package.json", line: 1, rule: "dependency", message };
    });
}

const violations = [...checkRepository(trackedFiles()), ...missingLibraries()];
for (const { path, line, rule, message } of violations) console.error(`${path}:${line}: ${rule}: ${message}`);
if (violations.length > 0) {
  console.error(`${violations.length} violations`);
  process.exitCode = 1;
}
