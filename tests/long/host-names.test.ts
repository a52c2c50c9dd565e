/**
 * Every program with names in place of addresses. The search list has a domain in which each name leads to another member,
 * so a program that drops the final dot reads the wrong value. The checks run in user, mount and network namespaces of
 * their own, with their own resolv.conf.
 */

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { repository } from "../../harness/repository.js";

test("every program works with names, and an absolute name stays absolute", () => {
  const soak = join(repository, "build/scripts/soak.js");
  const { stdout, stderr } = spawnSync(process.execPath, [soak, "names", "--programs"], { encoding: "utf8" });
  expect(stdout + stderr).toMatch(/ 0 failed\n$/);
  expect(stdout.match(/^ok /gm)?.length).toBeGreaterThan(5);
});
