/**
 * How a bundle finds the native parts of its libraries. Each library looks for its own at every start, with code that
 * knows all systems and takes longer than the rest of the start: here the usual place is tried first, and that code is
 * loaded, from the library as it is installed, only where there is nothing.
 */

import type { Plugin } from "rolldown";

/** Requires at run time, from where the bundle lies. */
const load = `const load = require("node:module").createRequire(__filename);`;

const replaced: Readonly<Record<string, string>> = {
  // lmdb's. A build for this very version of Node is faster than the general one.
  "node-gyp-build-optional-packages": `
    ${load}
    const { dirname } = require("node:path");
    module.exports = () => {
      const { platform, arch, versions } = process;
      for (const name of ["abi" + versions.modules, "napi"]) {
        try {
          return load("@lmdb/lmdb-" + platform + "-" + arch + "/node." + name + ".glibc.node");
        } catch {}
      }
      const lmdb = load.resolve("lmdb");
      return require("node:module").createRequire(lmdb)("node-gyp-build-optional-packages")(dirname(dirname(lmdb)));
    };`,
  // Used by fs-native-extensions.
  "require-addon": `
    ${load}
    module.exports = () => {
      try {
        return load("fs-native-extensions/prebuilds/" + process.platform + "-" + process.arch + "/fs-native-extensions.node");
      } catch {
        return load("fs-native-extensions/binding");
      }
    };`,
  // Loaded with the first block that is large enough.
  "@node-rs/crc32": `
    ${load}
    let library;
    function find() {
      try {
        return load("@node-rs/crc32-" + process.platform + "-" + process.arch + "-gnu");
      } catch {
        return load("@node-rs/crc32");
      }
    }
    exports.crc32c = (bytes, crc) => (library ??= find()).crc32c(bytes, crc);`,
  // Loaded with the first password.
  "@node-rs/bcrypt": `
    ${load}
    exports.hash = (...given) => load("@node-rs/bcrypt").hash(...given);
    exports.verify = (...given) => load("@node-rs/bcrypt").verify(...given);`,
  // Loaded by who starts under systemd, or shares a port.
  "node-unix-socket": `
    ${load}
    exports.createReuseportFd = (...given) => load("node-unix-socket").createReuseportFd(...given);
    Object.defineProperty(exports, "DgramSocket", { get: () => load("node-unix-socket").DgramSocket });`,
  // lmdb's default encoding, which no table here has.
  msgpackr: "exports.Encoder = undefined;",
  // pino's own outputs: it is always given one of ours.
  "sonic-boom": "module.exports = class {};",
  "thread-stream": "module.exports = class {};",
};

/** Reads lmdb's keys that are text, which no table here has: code that is made at run time, within reach of all of a bundle. */
const textReader = "eval(makeStringBuilder())";

/** Where the thread that commits finds lmdb: bundled as well, or it would open as many files as a member did. */
const lmdbPlace = `createRequire(import.meta.url).resolve("lmdb")`;

/** Where a member finds the files of the console: beside the bundle instead of beside the compiled modules. */
const consolePlace = `fileURLToPath(new URL("../../bundle/console/", import.meta.url))`;

export const nativeParts: Plugin = {
  name: "native-parts",
  transform(code, id) {
    if (id.includes("/ordered-binary/")) return { code: code.replace(textReader, "undefined"), map: null };
    if (code.includes(consolePlace))
      return { code: code.replace(consolePlace, `(__dirname + "/console/")`), map: null };
    if (!code.includes(lmdbPlace)) return undefined;
    return { code: code.replace(lmdbPlace, `(__dirname + "/lmdb.cjs")`), map: null };
  },
  resolveId: (source) => (source in replaced ? `\0${source}.cjs` : undefined),
  load: (id) => (id.startsWith("\0") ? replaced[id.slice(1, -".cjs".length)] : undefined),
};
