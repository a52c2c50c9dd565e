/** What the build changes in a member's program. All other tests of whole processes run the result. */

import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { withPlainNames } from "../../scripts/plain-names.js";

test("private names become plain ones, and nothing else that looks like them", () => {
  const module = (mark: string): string =>
    `// µs 😀 this.#a\nclass A { ${mark}a = "#a"; ${mark}b(c) { return /#a/.test(c?.${mark}a); } } class B extends A {}`;
  expect(withPlainNames(module("#"))).toBe(module("$"));
});

test.each([
  "class B extends A { #a; }",
  "const B = class extends A { #a; };",
  "class A { #a; static is(other) { return #a in other; } }",
  "class A { #a; $a; }",
])("names stay where plain ones could mean something else: %s", (code) => {
  expect(withPlainNames(code)).toBe(code);
});

test("the member's bundle has plain names, and loads neither TLS nor compression by itself", () => {
  const bundle = readFileSync(new URL("../../packages/server/bundle/etcd.cjs", import.meta.url), "latin1");
  expect(bundle.includes("this.$raft.")).toBe(true);
  const launcher = fileURLToPath(new URL("../../bin/etcd", import.meta.url));
  const tell = `require(process.argv[1]); console.log(process.moduleLoadList.join("\\n"))`;
  const { stdout } = spawnSync(process.execPath, ["-e", tell, launcher, "--version"], { encoding: "utf8" });
  expect(stdout.match(/^NativeModule (?:http|tls|zlib)$/gm)).toEqual(["NativeModule http"]);
});
