/**
 * A bundle requires all of Node's modules at its top, although most commands use few of them. Together they take longer
 * to load than Node takes to start, so here each is loaded when one of its members is first read.
 */

/** Not those that every program needs or that the request path reads: V8 cannot inline a variable that is assigned twice. */
const onDemand =
  "async_hooks|child_process|crypto|dgram|dns|fs/promises|http|https|os|readline|timers/promises|tls|tty|v8|worker_threads|zlib";

/** A default or namespace import is followed by a conversion that lists the module's members, and stays as it is. */
const namedImport = new RegExp(
  `^let ([\\w$]+) = (require\\("node:(?:${onDemand})"\\));$(?!\\n[\\w$]+ = .*\\(\\1\\b)`,
  "gm",
);

/** Takes and returns the bundler's CommonJS output. Lines keep their numbers. */
export function withBuiltinsOnDemand(code: string): string {
  return code.replace(namedImport, "let $1 = new Proxy({}, { get: (_, member) => ($1 = $2)[member] });");
}
