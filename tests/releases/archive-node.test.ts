/** A release refuses a Node.js with which its archive would not run. */

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { officialNode } from "../../scripts/release/node.js";

const x64Header = Buffer.from("7f454c4602010103000000000000000002003e00", "hex");

function unpacked(program, major) {
  const directory = mkdtempSync(join(tmpdir(), "archive-node-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = {
    "bin/node": program,
    LICENSE: "The licence.",
    "include/node/node_version.h": `#define NODE_MAJOR_VERSION ${major}\n`,
  };
  for (const [file, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, file)), { recursive: true });
    writeFileSync(join(directory, file), content);
  }
  return directory;
}

test("Node.js 26 for the archive's architecture is taken", () => {
  const directory = unpacked(x64Header, 26);
  expect(officialNode(directory, "x64").files).toEqual([join(directory, "bin/node")]);
});

test("another version, another architecture and an empty program are refused", () => {
  expect(() => officialNode(unpacked(x64Header, 24), "x64")).toThrow("has Node.js 24, not 26");
  expect(() => officialNode(unpacked(x64Header, 26), "arm64")).toThrow("not a program for Linux on arm64");
  expect(() => officialNode(unpacked("", 26), "x64")).toThrow("not a program for Linux on x64");
});
