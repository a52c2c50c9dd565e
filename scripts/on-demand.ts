/**
 * A bundle requires all of Node's modules at its top, although most commands use few of them. Together they take longer
 * to load than Node takes to start, so here each is loaded when one of its members is first read.
 */

/** Not those that every program needs or that the request path reads: V8 cannot inline a variable that is assigned twice. */
const onDemand =
  "async_hooks|child_process|crypto|dgram|dns|fs/promises|http|https|os|readline|timers/promises|tls|tty|v8|worker_threads|zlib";

const builtinImport = new RegExp(String.raw`^let ([\w$]+) = require\("node:(?:${onDemand})"\);$`, "gm");

/** For a default or namespace import, a later line converts the module. It has to wait until the module is loaded. */
const conversion = /^([\w$]+) = [\w$.]*__toESM\(\1\b.*;$/gm;

/** The files that the commands of etcdctl share, such as that of tables. They only define things, so their order does not matter. */
const chunkImport = /^const ([\w$]+) = require\("\.\/etcdctl-[\w-]+\.cjs"\);$/gm;

/**
 * Takes and returns the bundler's CommonJS output. Lines keep their numbers. Until it is loaded, a namespace has no members
 * to list, so code must read them by name.
 */
export function withModulesOnDemand(code: string): string {
  const deferred = new Set(Array.from(code.matchAll(builtinImport), ([, name]) => name));
  const conversions = new Map(Array.from(code.matchAll(conversion), ([line, name]) => [name, line]));
  const onFirstRead = (line: string, name: string): string => {
    const load = `${line.replace(/^(?:let|const) /, "")} ${conversions.get(name) ?? ""}`;
    return `let ${name} = new Proxy({}, { get: (_, member) => { ${load} return ${name}[member]; } });`;
  };
  return code
    .replace(conversion, (line, name: string) => (deferred.has(name) ? "" : line))
    .replace(builtinImport, onFirstRead)
    .replace(chunkImport, onFirstRead);
}
