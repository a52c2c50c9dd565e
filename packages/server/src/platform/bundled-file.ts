import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The path of a file that the build puts beside the bundled programs; undefined when this code runs unbundled. */
export function bundledFile(name: string): string | undefined {
  const path = fileURLToPath(new URL(name, import.meta.url));
  return existsSync(path) ? path : undefined;
}
