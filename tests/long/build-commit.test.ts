/** The commit that a build reports. This needs git. */

import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { repository } from "../../harness/repository.js";
import { commitOf } from "../../scripts/release/commit.js";

test("the commit comes from a clone or a source tarball, and never from a surrounding repository", () => {
  const clone = mkdtempSync(join(tmpdir(), "etcd-commit-"));
  onTestFinished(() => rmSync(clone, { recursive: true }));
  const git = (...words) => execFileSync("git", words, { cwd: clone, encoding: "utf8" });
  const archived = "scripts/release/archived-commit.txt";
  cpSync(join(repository, ".gitattributes"), join(clone, ".gitattributes"));
  for (const directory of [clone, join(clone, "copied")]) {
    mkdirSync(join(directory, "scripts/release"), { recursive: true });
    writeFileSync(join(directory, archived), "$Format:%H$\n");
  }
  git("init", "--quiet");
  git("add", "--all");
  git("-c", "user.name=a", "-c", "user.email=a@example.org", "-c", "commit.gpgsign=false", "commit", "--message=a");
  const commit = git("rev-parse", "HEAD").slice(0, 12);
  expect(commitOf(clone)).toBe(commit);
  expect(commitOf(join(clone, "copied"))).toBe("unknown");
  git("archive", "--prefix=unpacked/", "--output=source.tar", "HEAD");
  execFileSync("tar", ["-xf", "source.tar"], { cwd: clone });
  expect(commitOf(join(clone, "unpacked"))).toBe(commit);
  writeFileSync(join(clone, archived), "changed");
  expect(commitOf(clone)).toBe(`${commit}-dirty`);
});
