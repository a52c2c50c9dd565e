import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The path of a file that the build puts beside the bundled programs; undefined when this code runs unbundled. */
export function bundledFile(name: string): string | undefined {
  const path = fileURLToPath(new URL(name, import.meta.url));
  return existsSync(path) ? path : undefined;
}

/**
 * A thread's program: in a bundle, among the compiled files or, when tests run the sources, in their build. Undefined when
 * an application has bundled this module without it.
 */
export function workerFile(name: "commit" | "fetch" | "log"): string | undefined {
  const compiled = `${name === "log" ? "log" : "lmdb"}/${name}.worker.js`;
  return bundledFile(`${name}-worker.cjs`) ?? bundledFile(compiled) ?? bundledFile(`../../dist/platform/${compiled}`);
}
