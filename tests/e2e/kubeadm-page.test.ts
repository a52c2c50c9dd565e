/** The procedures for kubeadm need root and take long. This finds sooner that an edit of the page has taken their commands away. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Page } from "../../harness/kubernetes/page.js";
import { repository } from "../../harness/repository.js";

test("the kubeadm page has exactly one code block for each text that a procedure looks for", () => {
  const directory = join(repository, "harness/kubernetes/kubeadm");
  const source = readdirSync(directory).map((name) => readFileSync(join(directory, name), "utf8"));
  const readers = source.filter((text) => /\bpage\b.*"\.\/cluster\.js"|\/kubeadm\.md"/.test(text));
  const texts = readers
    .join()
    .match(/(?<=\bpage\.block\(\s*)"[^"]+"/g)
    .map((literal) => JSON.parse(literal));
  const page = new Page("docs/operations/kubeadm.md", "docs/incidents/kubeadm.md");
  expect(texts).toContain("kubeadm join");
  for (const text of texts) expect(page.block(text)).toContain(text);
});
