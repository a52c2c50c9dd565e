/** The manifests that the tarballs get. tests/e2e/install-managers.ts installs them. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it } from "vitest";
import { manifestOf, partsOf } from "../../harness/packaging/manifests.js";
import { repository } from "../../harness/repository.js";
import { clientEntryPoints, clientExport, packedManifest, serverExport } from "../../scripts/packing/manifest.js";

const published = readdirSync(join(repository, "packages")).filter((name) => !manifestOf(name).private);
const whole = JSON.parse(readFileSync(join(repository, "package.json"), "utf8"));

it("no packed manifest names another package of ours", () => {
  expect(published).toContain("client");
  for (const { name, ...rest } of [whole, ...published.map(packedManifest)]) {
    expect(JSON.stringify(rest), name).not.toContain("@etcd-ts/");
  }
});

it.each(published)("%s keeps its entry points, and names the libraries of all its parts", (name) => {
  const { exports, dependencies } = packedManifest(name);
  expect(Object.keys(exports)).toEqual(Object.keys(manifestOf(name).exports));
  const needed = [name, ...partsOf(name)].flatMap((part) => Object.entries(manifestOf(part).dependencies ?? {}));
  const libraries = needed.filter(([each]) => !each.startsWith("@etcd-ts/"));
  for (const [library, range] of libraries) expect(dependencies[library], library).toBe(range);
  expect(new Set(Object.keys(dependencies))).toEqual(new Set(libraries.map(([library]) => library)));
});

it("the whole package exports the client as the SDK's does, with CommonJS for require", () => {
  for (const [subpath, module] of Object.entries(clientEntryPoints)) {
    expect(whole.exports[`./client${subpath.slice(1)}`]).toEqual(clientExport("./packages/client/lib", module));
    expect(packedManifest("client").exports[subpath].require).toContain("/cjs/");
  }
});

it("the whole package exports the server as the server's does, with declarations for require", () => {
  expect(whole.exports["./server"]).toEqual(serverExport("./packages/server/lib"));
  expect(packedManifest("server").exports["."].require.types).toMatch(/\.d\.cts$/);
});
