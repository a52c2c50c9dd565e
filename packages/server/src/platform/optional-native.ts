/** Native modules that have a portable substitute, for platforms on which npm installs no binary of them. */

import { createRequire } from "node:module";

/** Returns a function that loads the package at its first call. It gives undefined if the package does not load. */
export function optionalNative<Module>(name: string): () => Module | undefined {
  let isTried = false;
  let module: Module | undefined;
  return () => {
    if (isTried) return module;
    isTried = true;
    try {
      module = createRequire(import.meta.url)(name) as Module;
    } catch {
      module = undefined;
    }
    return module;
  };
}
