import { describe, expect, test } from "vitest";
import { readConfigFile } from "./config-file.js";
import { helpText, usageText, versionText } from "./help.js";
import { loadConfig } from "./load-config.js";
import { configurationPage, sampleFile } from "./testing/reference.js";

// Rewritten by `npx vitest run packages/server/src/config -u`.
describe("the documents are current", () => {
  test("docs/reference/configuration.md", async () => {
    await expect(configurationPage()).toMatchFileSnapshot("../../../../docs/reference/configuration.md");
  });

  test("docs/reference/etcd.conf.yml", async () => {
    await expect(sampleFile()).toMatchFileSnapshot("../../../../docs/reference/etcd.conf.yml");
  });
});

test("the sample file says what an empty one does", () => {
  const load = (file: string) =>
    loadConfig({
      argv: ["--config-file=etcd.conf.yml"],
      environment: {},
      host: { defaultHost: undefined },
      readFile: (_path, notes) => readConfigFile(file, notes),
      version: "",
    });
  const sample = load(sampleFile());
  const empty = load("");
  expect(sample.kind).toBe("run");
  expect(sample).toEqual(empty);
});

test("the version is printed as etcd prints it, followed by that of etcd-ts", () => {
  const facts = {
    version: "3.7.3",
    build: { version: "1.2.3", commit: "0123456789ab" },
    nodeVersion: "v20.19.0",
    platform: "linux",
    architecture: "x64",
  };
  expect(versionText(facts)).toBe(
    "etcd Version: 3.7.3\nGit SHA: 0123456789ab\nGo Version: none (node v20.19.0)\nGo OS/Arch: linux/amd64\netcd-ts Version: 1.2.3\n",
  );
});

test("help names every flag of its groups once", () => {
  const text = helpText();
  expect(text.startsWith(usageText())).toBe(true);
  expect(text).toContain("\nMember:\n  --name 'default'\n    Human-readable name of this member");
  expect(text.match(/^ {2}--max-wals /gm)).toHaveLength(1);
  expect(text).toContain("      LeaseCheckpoint=true|false (ALPHA - default=false)");
});
