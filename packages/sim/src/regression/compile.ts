/** Compiles one source as `tsc -b` would, without looking at types: a bug need not have the right ones. */

import { transformSync } from "rolldown/utils";

/** The program's text. Throws when the source does not parse; `path` is for the message. */
export function compileModule(source: string, { path }: { readonly path: string }): string {
  const { code, errors } = transformSync(path, source, {
    target: "es2023",
    typescript: { onlyRemoveTypeImports: true },
  });
  const [first] = errors;
  if (first !== undefined) throw new Error(`${path} does not parse: ${first.message}`);
  return code;
}
