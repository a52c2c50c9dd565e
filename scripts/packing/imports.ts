/** Makes the imports of our own packages relative, so that one package can hold several. */

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve, sep } from "node:path";
import { manifestOf } from "../../harness/packaging/manifests.js";
import { repository } from "../../harness/repository.js";

const packages = join(repository, "packages");
const ownImport = /\b(from |import ?\(?)"@etcd-ts\/(\w+)([^"]*)"/g;
const relativeImport = /\b(?:from |import ?\(?)"(\.[^"]*)"/g;

export const sourceMapComment = /^\/\/# sourceMappingURL=.*$/m;

/** The text of the compiled file `importer`. `distOf` says where the files of a package's `dist` are. */
export function withRelativeImports(text: string, importer: string, distOf: (name: string) => string): string {
  return text.replace(ownImport, (_, keyword: string, name: string, subpath: string) => {
    const target = manifestOf(name).exports?.[`.${subpath}`]?.default;
    if (target === undefined) throw new Error(`${importer} imports @etcd-ts/${name}${subpath}, which is not exported`);
    return `${keyword}"${specifierOf(importer, join(distOf(name), relative("dist", target)))}"`;
  });
}

export function specifierOf(importer: string, file: string): string {
  return `./${relative(dirname(importer), file).replaceAll(sep, "/")}`.replace(/^\.\/\.\./, "..");
}

/** Copies the declarations of compiled modules, and of all that they import, to the same paths below `target` as below `packages`. */
export function copyDeclarations(modules: readonly string[], target: string): void {
  const all = new Set(modules);
  for (const module of all) {
    const file = module.replace(/\.js$/, ".d.ts");
    const compiled = readFileSync(file, "utf8").replace(sourceMapComment, "");
    const text = withRelativeImports(compiled, file, (name) => join(packages, name, "dist"));
    for (const [, specifier = ""] of text.matchAll(relativeImport)) all.add(resolve(dirname(file), specifier));
    const copy = join(target, relative(packages, file));
    mkdirSync(dirname(copy), { recursive: true });
    writeFileSync(copy, text);
  }
}
