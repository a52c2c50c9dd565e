/**
 * Writes the library of the package `etcd-ts` to `packages/NAME/lib`: the compiled modules and their declarations, with
 * imports of `@etcd-ts/*` made relative, so that one package holds them all. `lib` lies beside `dist`, which keeps
 * paths that a module builds from its own location valid. Some libraries are bundled into it (library/included.ts).
 *
 *   node build/scripts/library.js
 */

import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, dirname, join, sep } from "node:path";
import { build } from "rolldown";
import { partsOf } from "../harness/packaging/manifests.js";
import { repository } from "../harness/repository.js";
import { isIncluded } from "./library/included.js";
import { addCommonJs, addRequiredServer } from "./packing/commonjs.js";
import { sourceMapComment, withRelativeImports } from "./packing/imports.js";
import { bundledLicenses, licensesFile } from "./release/licenses.js";

const anyImport = /\b(?:from |import ?\(?)"([^"]+)"/g;

const libOf = (name: string): string => join(repository, "packages", name, "lib");

/** Replaces a module by a bundle of it and the included libraries. Its other imports stay as they are. */
async function includeLibraries(module: string): Promise<void> {
  await build({
    input: module,
    platform: "node",
    logLevel: "warn",
    external: (specifier, importer) =>
      importer === module && !specifier.includes("node_modules") && !isIncluded(specifier),
    output: {
      format: "esm",
      dir: dirname(module),
      comments: false,
      // A library that the module imports on demand gets a file of its own.
      chunkFileNames: `${basename(module, ".js")}.[name].js`,
    },
  });
}

for (const name of ["server", ...partsOf("server")]) {
  const directory = join(repository, "packages", name);
  rmSync(join(directory, "lib"), { recursive: true, force: true });
  for (const file of readdirSync(join(directory, "dist"), { recursive: true, encoding: "utf8" })) {
    if (!/\.(js|d\.ts)$/.test(file) || file.split(sep).includes("testing")) continue;
    const target = join(directory, "lib", file);
    const compiled = readFileSync(join(directory, "dist", file), "utf8").replace(sourceMapComment, "");
    const text = withRelativeImports(compiled, target, libOf);
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, text);
    const imports = Array.from(text.matchAll(anyImport), ([, specifier = ""]) => specifier);
    if (file.endsWith(".js") && imports.some(isIncluded)) await includeLibraries(target);
  }
}
await addCommonJs(libOf("client"));
addRequiredServer(libOf("server"));
writeFileSync(join(repository, licensesFile), bundledLicenses().join("\n\n"));
