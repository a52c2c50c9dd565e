/** What can be checked of the image without Debian's servers. tests/e2e/release-image.ts checks the image itself. */

import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { kubeadmTag, kubeadmTags } from "../../harness/packaging/image-names.js";
import { repository } from "../../harness/repository.js";
import { sourceLine } from "../../scripts/release/debian.js";
import { writeImage } from "../../scripts/release/image.js";
import { changesForVersion, isVersion } from "../../scripts/release/version.js";

/** The order of semantic versions that both have a pre-release part. */
function compare(one, other) {
  const [a, b] = [one, other].map((tag) => tag.replace("-", ".").split("."));
  const i = a.findIndex((part, at) => part !== b[at]);
  if (i < 0 || i >= b.length) return a.length - b.length;
  return a[i] - b[i] || (a[i] < b[i] ? -1 : 1);
}

test("kubeadm's tags are semantic versions that follow Go's, in the order of the releases", () => {
  const versions = ["1.9.0", "1.9.1-dev", "1.10.0-rc.2", "1.10.0-rc.10", "1.10.0-test", "1.10.0", "1.10.1", "2.0.0"];
  const tags = ["3.6.5-0", "3.7.5-0", ...versions.map(kubeadmTag)];
  expect(tags.filter(isVersion)).toEqual(tags);
  expect(tags.toReversed().sort(compare)).toEqual(tags);
  expect(tags.join(". ").match(kubeadmTags)).toEqual(tags.slice(2));
});

test("a release sets kubeadm's tag in the manual", () => {
  const page = changesForVersion(repository, "77.0.0").get("docs/operations/archive.md");
  expect(new Set(page.match(kubeadmTags))).toEqual(new Set([kubeadmTag("77.0.0")]));
});

test.each([
  ["", "a/1%3A2%2Bb1"],
  ["Source: b\n", "b/1%3A2%2Bb1"],
  ["Source: b (2)\n", "b/2"],
])("the source of a package with the field %j", (field, path) => {
  expect(sourceLine(`Package: a\n${field}Version: 1:2+b1\n`)).toBe(
    `a 1:2+b1 https://snapshot.debian.org/package/${path}/\n`,
  );
});

test("without Debian's tools, the reason is given and nothing is left among the release's files", () => {
  const output = mkdtempSync(join(tmpdir(), "etcd-image-"));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(output, { recursive: true });
  });
  vi.stubEnv("PATH", output);
  expect(() => writeImage(output, "etcd-ts-1.0.0-linux-x64.tar.gz")).toThrow(/(apt-get|keyring\.gpg) is missing/);
  expect(readdirSync(output)).toEqual([]);
});
