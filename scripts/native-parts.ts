/**
 * How a bundle finds the native parts of its libraries. Each library looks for its own at every start, with code that
 * knows all systems and takes longer than the rest of the start: here the usual place is tried first, and that code is
 * loaded, from the library as it is installed, only where there is nothing.
 */

import type { Plugin } from "rolldown";

/**
 * `load` requires at run time, from where the bundle lies. `needed` names the library whose binary does not load; the
 * launcher prints an error with that code without a stack.
 */
const load = `
  const load = require("node:module").createRequire(__filename);
  function needed(name, find) {
    try {
      return find();
    } catch (cause) {
      const where = process.platform + "-" + process.arch;
      const message = "the native module of " + name + " cannot be loaded on " + where + ": " + cause.message.split("\\n")[0];
      throw Object.assign(new Error(message, { cause }), { code: "ETCD_NATIVE_MODULE" });
    }
  }`;

const replaced: Readonly<Record<string, string>> = {
  // lmdb's. A build for this very version of Node is faster than the general one.
  "node-gyp-build-optional-packages": `
    ${load}
    const { dirname } = require("node:path");
    module.exports = () => needed("lmdb", () => {
      const { platform, arch, versions } = process;
      for (const name of ["abi" + versions.modules, "napi"]) {
        try {
          return load("@lmdb/lmdb-" + platform + "-" + arch + "/node." + name + ".glibc.node");
        } catch {}
      }
      const lmdb = load.resolve("lmdb");
      return require("node:module").createRequire(lmdb)("node-gyp-build-optional-packages")(dirname(dirname(lmdb)));
    });`,
  // msgpackr, which lmdb imports, works without it, and no table uses that encoding.
  "msgpackr-extract": "module.exports = undefined;",
  // Used by fs-native-extensions.
  "require-addon": `
    ${load}
    module.exports = () => {
      try {
        return load("fs-native-extensions/prebuilds/" + process.platform + "-" + process.arch + "/fs-native-extensions.node");
      } catch {
        return needed("fs-native-extensions", () => load("fs-native-extensions/binding"));
      }
    };`,
  // Loaded by who starts under systemd, or shares a port.
  "node-unix-socket": `
    ${load}
    const library = () => needed("node-unix-socket", () => load("node-unix-socket"));
    exports.createReuseportFd = (...given) => library().createReuseportFd(...given);
    Object.defineProperty(exports, "DgramSocket", { get: () => library().DgramSocket });`,
};

export const nativeParts: Plugin = {
  name: "native-parts",
  resolveId: (source) => (source in replaced ? `\0${source}.cjs` : undefined),
  load: (id) => (id.startsWith("\0") ? replaced[id.slice(1, -".cjs".length)] : undefined),
};
