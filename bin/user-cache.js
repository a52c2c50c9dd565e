// The code cache of etcdctl where the build has left none, as in the npm package and the archives. See docs/internals/startup.md.
const fs = require("node:fs");
const { basename, dirname, isAbsolute, join } = require("node:path");

/** A run with one of these has compiled too little to serve later ones. */
const withoutCall = /^(?:version|help|completion|__complete.*|--help|-h)$/;
/** The caches of other installations are removed at this age. One that is still in use is then written again. */
const ageMsMax = 30 * 24 * 3600 * 1000;

/** `run` is the launcher's. The first command that succeeds writes the cache. */
function runWithUserCache(bundle, run) {
  const { XDG_CACHE_HOME = "", HOME = "", NODE_DISABLE_COMPILE_CACHE } = process.env;
  const base = isAbsolute(XDG_CACHE_HOME) ? XDG_CACHE_HOME : join(HOME, ".cache");
  if (!isAbsolute(base) || NODE_DISABLE_COMPILE_CACHE || process.geteuid === undefined) return void run(bundle);
  // V8 compares only the length of the source. The time of the last change, which nobody can set, tells bundles apart.
  const { ino, ctimeMs } = fs.statSync(bundle);
  const path = join(base, "etcd-ts", `${basename(bundle)}.${process.version}-${process.arch}-${ino}-${ctimeMs}.cache`);
  const words = process.argv.slice(2);
  const script = run(bundle, { path, open: openOwn });
  if (script.cachedDataRejected === false || words.length === 0 || words.some((word) => withoutCall.test(word))) return;
  process.once("exit", (code) => {
    try {
      if (code === 0) write(path, script);
    } catch {
      // A home that is missing, read-only or full only makes the next start slower.
    }
  });
}

/** V8 runs what the file holds, so nobody else may have written it. Under `sudo -E` the directory is another user's. */
function openOwn(path) {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = fs.constants;
  const fd = fs.openSync(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK);
  const { uid, mode, nlink } = fs.fstatSync(fd);
  if (uid === process.geteuid() && (mode & 0o077) === 0 && nlink === 1) return fd;
  fs.closeSync(fd);
  throw new Error(`${path} is not private`);
}

function write(path, script) {
  const directory = dirname(path);
  if (!makeOwnDirectory(directory)) return;
  const unfinished = `${path}.${process.pid}`;
  try {
    // V8 does not verify a checksum, so the file must be whole even after a power failure.
    fs.writeFileSync(unfinished, script.createCachedData(), { flag: "wx", mode: 0o600, flush: true });
    fs.renameSync(unfinished, path);
  } finally {
    fs.rmSync(unfinished, { force: true });
  }
  for (const name of fs.readdirSync(directory).filter((each) => /\.cache(?:\.\d+)?$/.test(each))) {
    if (Date.now() - fs.lstatSync(join(directory, name)).mtimeMs > ageMsMax) fs.unlinkSync(join(directory, name));
  }
}

/** Creates `~/.cache/etcd-ts`, but never the home itself, and nothing in a directory of another user. */
function makeOwnDirectory(directory) {
  const isOwn = (path) => fs.statSync(path).uid === process.geteuid();
  for (const path of [dirname(directory), directory]) {
    if (!fs.existsSync(path) && isOwn(dirname(path))) fs.mkdirSync(path, 0o700);
  }
  return isOwn(dirname(directory)) && isOwn(directory);
}

module.exports = { runWithUserCache };
