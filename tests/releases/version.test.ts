/** One version in every place, and where a build shows it. */

import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { build } from "@etcd-ts/api/build";
import { expect, onTestFinished, test } from "vitest";
import { Member } from "../../harness/member.js";
import { repository } from "../../harness/repository.js";
import {
  changelogForRelease,
  changesForVersion,
  isOlder,
  isVersion,
  versionOf,
} from "../../scripts/release/version.js";

const version = versionOf(repository);

test("every place has the version of package.json", () => {
  expect([...changesForVersion(repository, version).keys()]).toEqual([]);
});

test("another version replaces this one in all of those files", () => {
  const changes = changesForVersion(repository, "77.0.0-beta.2");
  const lock = JSON.parse(changes.get("package-lock.json")!);
  expect(lock.packages["packages/store"]).toMatchObject({
    version: "77.0.0-beta.2",
    dependencies: { "@etcd-ts/api": "77.0.0-beta.2" },
  });
  expect(lock.packages["node_modules/lmdb"].version).not.toBe("77.0.0-beta.2");
  expect(changes.get("deploy/helm/Chart.yaml")).toContain('\nversion: 77.0.0-beta.2\nappVersion: "77.0.0-beta.2"\n');
  expect(changes.get("deploy/kubernetes.yaml")).toContain('image: "etcd-ts:77.0.0-beta.2"');
  expect(changes.get("packages/api/src/build.ts")).toContain('version: "77.0.0-beta.2"');
});

test("only versions that npm, Helm and an image tag all accept are versions", () => {
  expect(["1.0.0", "10.20.30-rc.1", "1.0.1-dev"].filter((each) => !isVersion(each))).toEqual([]);
  expect(["", "1.0", "v1.0.0", "01.0.0", "1.0.0-", "1.0.0-rc.01", "1.0.0+a", "1.0.0\n"].filter(isVersion)).toEqual([]);
});

test("versions are ordered by their numbers, and a pre-release is older than its version", () => {
  const ordered = ["0.9.0", "1.0.0-rc.1", "1.0.0", "1.0.1-dev", "1.9.0", "1.10.0", "2.0.0-dev"];
  for (const [index, each] of ordered.entries()) {
    expect(ordered.filter((other) => isOlder(other, each))).toEqual(ordered.slice(0, index));
  }
  expect(isOlder("1.2.4-alpha.1", "1.2.4-dev")).toBe(false);
});

test("a release takes the unreleased changes of the changelog, and needs some", () => {
  const date = new Date("2030-01-02");
  const released = changelogForRelease("## Unreleased\n\n### SDK\n\n- New.\n\n## 1.0.0\n", "1.1.0", date);
  expect(released).toBe("## Unreleased\n\n## 1.1.0 (2030-01-02)\n\n### SDK\n\n- New.\n\n## 1.0.0\n");
  expect(() => changelogForRelease(released, "1.2.0", date)).toThrow("lists no changes");
  expect(changelogForRelease("## Unreleased\n\n- New.\n", "1.1.0-rc.1", date)).toBe("## Unreleased\n\n- New.\n");
});

test("the programs, the metrics and doctor show the build", async () => {
  const run = (program, ...words) =>
    execFileSync(process.execPath, [join(repository, "bin", program), ...words], { encoding: "utf8" });
  const shown = `${version} (${build.commit})`;
  expect(run("etcd", "--version").split("\n")).toEqual(
    expect.arrayContaining([`Git SHA: ${build.commit}`, `etcd-ts Version: ${version}`]),
  );
  expect(run("etcdutl", "version")).toContain(`\netcd-ts version: ${shown}\n`);
  const member = await Member.start({ name: "build", command: [process.execPath, join(repository, "bin/etcd")] });
  onTestFinished(() => member.close());
  const metrics = (await member.get("/metrics"))?.body;
  expect(metrics).toContain(`\netcd_ts_build_info{commit="${build.commit}",version="${version}"} 1\n`);
  // Its exit code depends on the speed of the disk.
  const words = [join(repository, "bin/etcdctl"), `--endpoints=${member.endpoint}`, "doctor"];
  expect(spawnSync(process.execPath, words, { encoding: "utf8" }).stdout).toContain(`run etcd-ts ${shown}.`);
});
