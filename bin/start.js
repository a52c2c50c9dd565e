// What the launchers share. npm's `prepare` compiles the packages and bundles the programs, a launcher never does.
// These files are CommonJS: starting Node's other loader would take a tenth of a program's start.
const { closeSync, openSync, readSync, statSync } = require("node:fs");
const { createRequire } = require("node:module");
const { dirname, join } = require("node:path");
const { Script, constants } = require("node:vm");

const bundled = ["api", "raft", "store", "grpc", "client", "server", "bbolt", "backup", "cli", "ctl", "utl", "proxy"];
const mayBeMissing = { throwIfNoEntry: false };

/**
 * Starts a program from its bundle, or from the modules when they were compiled after the bundle was made. With
 * `usesUserCache`, a bundle that the build has left without a code cache gets one from user-cache.js.
 */
function start(name, { bundle, modules, usesUserCache = false }) {
  if (isFresh(bundle)) runBundle(name, join(__dirname, bundle), { usesUserCache });
  else if (changed(modules) !== undefined) void import(join(__dirname, modules));
  else {
    process.stderr.write(`${name}: not built yet, run \`npm run build\` first\n`);
    process.exit(1);
  }
}

/** A native module that is missing on this platform is the user's to know, without a stack (scripts/native-parts.ts). */
function runBundle(name, file, { usesUserCache }) {
  try {
    if (usesUserCache && sizeOf(codeCachePath(file)) === 0) require("./user-cache.js").runWithUserCache(file, run);
    else run(file);
  } catch (error) {
    if (error?.code !== "ETCD_NATIVE_MODULE") throw error;
    process.stderr.write(`${name}: ${error.message}\n`);
    process.exit(1);
  }
}

/**
 * Runs a bundle with the code that V8 made of it in the build, if that was by this version of Node: nothing is parsed
 * and compiled then. V8 itself refuses what is not its own, and compiles as ever.
 */
function run(file, cache = { path: codeCachePath(file), open: openSync }) {
  const { source, cachedData } = readProgram(file, cache);
  const script = new Script(source, {
    filename: file,
    cachedData,
    importModuleDynamically: constants?.USE_MAIN_CONTEXT_DEFAULT_LOADER,
  });
  const module = { exports: {}, loaded: true };
  const require = createRequire(file);
  // What a program loads later is given the program itself.
  require.cache[file] = module;
  script.runInThisContext()(module.exports, require, module, file, dirname(file));
  return script;
}

/** Another version of Node looks for another file. */
function codeCachePath(bundle) {
  return `${bundle}.${process.version}-${process.arch}.cache`;
}

/** Both files pass through one buffer: touching fresh memory takes longer than reading them. */
function readProgram(file, cache) {
  const buffer = Buffer.allocUnsafeSlow(Math.max(statSync(file).size, sizeOf(cache.path)));
  // A bundle is ASCII, which is kept at a byte a character.
  const source = readInto(buffer, openSync(file)).toString("latin1");
  try {
    return { source, cachedData: readInto(buffer, cache.open(cache.path)) };
  } catch {
    return { source };
  }
}

function sizeOf(path) {
  try {
    return statSync(path, mayBeMissing)?.size ?? 0;
  } catch {
    return 0;
  }
}

function readInto(buffer, fd) {
  try {
    for (let size = 0; ;) {
      const count = readSync(fd, buffer, size, buffer.length - size, size);
      if (count === 0) return buffer.subarray(0, size);
      size += count;
    }
  } finally {
    closeSync(fd);
  }
}

function isFresh(bundle) {
  const made = changed(bundle);
  if (made === undefined) return false;
  // A package as it is published has no compiler's notes, and no compiler that could be ahead of the bundle.
  return bundled.every((name) => (changed(`../packages/${name}/tsconfig.tsbuildinfo`) ?? made) <= made);
}

/** When a file was last written, in milliseconds; undefined when there is none. */
function changed(path) {
  return statSync(`${__dirname}/${path}`, mayBeMissing)?.mtimeMs;
}

module.exports = { start, run, codeCachePath };
