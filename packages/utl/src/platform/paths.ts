import { existsSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve, sep } from "node:path";
import type { ToolEnv } from "../tool-env.js";

export const isInside: ToolEnv["isInside"] = (path, directory) =>
  (withoutLinks(resolve(path)) + sep).startsWith(join(withoutLinks(resolve(directory)), sep));

function withoutLinks(path: string): string {
  return existsSync(path) ? realpathSync(path) : join(withoutLinks(dirname(path)), basename(path));
}
