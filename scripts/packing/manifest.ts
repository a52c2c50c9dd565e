/** The manifest of a package in its tarball. */

import { librariesOf, type Manifest, manifestOf } from "../../harness/packaging/manifests.js";

/** The client's entry points, which CommonJS programs can load too: the path of each module without its extension, by subpath. */
export const clientEntryPoints: Readonly<Record<string, string>> = {
  ".": "index",
  "./compat/etcd3": "compat/etcd3/index",
};

/** The path of a client's module among the CommonJS files in `directory`, without its extension. */
export function commonJsPath(directory: string, module: string): string {
  return `${directory}/cjs/client/dist/${module}`;
}

/** Node and bundlers take the ES module even for `require`, so that a program has one copy. Jest takes the CommonJS one. */
export function clientExport(directory: string, module: string): object {
  const [esm, cjs] = [`${directory}/${module}`, commonJsPath(directory, module)];
  return {
    types: { require: `${cjs}.d.ts`, default: `${esm}.d.ts` },
    "module-sync": `${esm}.js`,
    module: `${esm}.js`,
    require: `${cjs}.js`,
    default: `${esm}.js`,
  };
}

/** The file for `require` only loads the ES module, so that a program has one copy. */
export function serverExport(directory: string): object {
  return {
    require: { types: `${directory}/index.d.cts`, default: `${directory}/index.cjs` },
    types: `${directory}/index.d.ts`,
    default: `${directory}/index.js`,
  };
}

/** It names none of our other packages, because Yarn and Bun ask the registry even for `bundleDependencies`. */
export function packedManifest(name: string): object {
  const { devDependencies: _, exports = {}, ...rest }: Manifest = manifestOf(name);
  const compiled = Object.entries(exports).map(([subpath, { types, default: code }]) => [
    subpath,
    { types, default: code },
  ]);
  const manifest = { ...rest, dependencies: librariesOf(name), exports: Object.fromEntries(compiled) };
  // With `module: commonjs`, TypeScript 5 ignores `exports`, and reads `types` and `typesVersions`.
  if (name === "server") {
    const exported = { ...manifest.exports, ".": serverExport("./dist") };
    return { ...manifest, exports: exported, types: "./dist/index.d.cts" };
  }
  if (name !== "client") return manifest;
  const entryPoints = Object.entries(clientEntryPoints);
  return {
    ...manifest,
    exports: Object.fromEntries(entryPoints.map(([subpath, module]) => [subpath, clientExport("./dist", module)])),
    types: `${commonJsPath("./dist", "index")}.d.ts`,
    typesVersions: { "*": { "compat/etcd3": [`${commonJsPath("./dist", "compat/etcd3/index")}.d.ts`] } },
  };
}
