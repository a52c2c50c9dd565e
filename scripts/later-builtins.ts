/** Has a bundle load some of Node's modules when it first uses one of their names: many members never do. */

import type { Plugin } from "rolldown";

const required = /^let (\w+) = (require\("node:(?:tls|https|zlib|(?:fs|dns|timers)\/promises)"\));$/gm;

export const laterBuiltins: Plugin = {
  name: "later-builtins",
  // The module takes the proxy's place at the first use. Lines stay where they are, so that source maps hold.
  renderChunk(code) {
    const later = code.replace(required, (line, name: string, load: string) =>
      // A module that is imported as a whole is copied, name by name.
      code.includes(`__toESM(${name}`)
        ? line
        : `let ${name} = new Proxy({}, { get: (_, key) => (${name} = ${load})[key] });`,
    );
    return { code: later, map: null };
  },
};
