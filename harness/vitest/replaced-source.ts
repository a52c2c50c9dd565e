/** Lets `npm run regressions` run a unit test with a bug in one source, without changing the file. */

import type { Plugin } from "vitest/config";

const { REPLACED_SOURCE_PATH: path, REPLACED_SOURCE_TEXT: text } = process.env;

export const replacedSource: Plugin = {
  name: "replaced-source",
  enforce: "pre",
  load: (id) => (id === path ? text : undefined),
};
