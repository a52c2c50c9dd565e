/** The client as CommonJS, for loaders that cannot `require` an ES module, such as Jest's. */

import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "rolldown";
import { repository } from "../../harness/repository.js";
import { copyDeclarations, specifierOf } from "./imports.js";
import { clientEntryPoints, commonJsPath } from "./manifest.js";

/**
 * `directory` is a copy of the server's `dist`. Every supported Node can `require` its ES module, but TypeScript refuses that with
 * `module: node16` (TS1479) unless the entry point is CommonJS.
 */
export function addRequiredServer(directory: string): void {
  writeFileSync(join(directory, "index.cjs"), 'module.exports = require("./index.js");\n');
  writeFileSync(
    join(directory, "index.d.cts"),
    '// @ts-ignore Node can require this ES module.\nexport * from "./index.js";\n',
  );
}

/** `directory` is a copy of the client's `dist`, and gets the files in `cjs`. */
export async function addCommonJs(directory: string): Promise<void> {
  const packages = join(repository, "packages");
  const modules = Object.values(clientEntryPoints);
  const input = modules.map((module) => join(packages, "client/dist", `${module}.js`));
  const dir = join(directory, "cjs");
  await build({
    input,
    platform: "node",
    logLevel: "warn",
    // With a file for each module, stack traces keep their file names and classes their names.
    output: {
      format: "cjs",
      exports: "named",
      strict: true,
      dir,
      preserveModules: true,
      preserveModulesRoot: packages,
    },
  });
  writeFileSync(join(dir, "package.json"), '{ "type": "commonjs" }\n');
  copyDeclarations(input, dir);
  // Two declarations of a class with private fields would be two types, so both formats share one.
  for (const module of modules) {
    const file = join(directory, `${module}.d.ts`);
    writeFileSync(file, `export * from "${specifierOf(file, commonJsPath(directory, module))}.js";\n`);
    rmSync(`${file}.map`, { force: true });
  }
}
