/**
 * Bundles the programs for their launchers, `packages/{server,ctl}/bundle/`: of a start's CPU time, half went
 * into finding and opening hundreds of modules. Made from the compiled files, so that what tests and the simulator run
 * is what is bundled; who embeds a member imports those. Not minified: names in stack traces stay, and with
 * `NODE_OPTIONS=--enable-source-maps` they name the compiled files.
 *
 * What a program imports on demand is in further files, which have no code cache. Beside each program's own file lies
 * the code that V8 made of it while the program did what it usually does (code-cache.ts).
 *
 *   npm run build
 */

import { mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { build, type OutputChunk } from "rolldown";
import { makeCodeCaches } from "./code-cache.js";
import { writeConsolePage } from "./console-page.js";
import { nativeParts } from "./native-parts.js";
import { withModulesOnDemand } from "./on-demand.js";
import { stampCommit } from "./release/commit.js";

interface Bundle {
  readonly directory: string;
  /** Program to its first module. */
  readonly programs: Readonly<Record<string, string>>;
  /**
   * Libraries with a file of their own, which programs and worker threads load by `require`. ordered-binary, which lmdb imports,
   * calls `eval`, which would keep V8 from optimising access to every variable in its file.
   */
  readonly libraries: Readonly<Record<string, string>>;
  /** What worker threads load, by its first module. */
  readonly threads?: Readonly<Record<string, string>>;
}

/** Loaded only for S3 and for encryption. */
const backupLibraries = { s3: "@aws-sdk/client-s3", age: "age-encryption" };

const bundles: readonly Bundle[] = [
  {
    directory: "packages/server/bundle",
    programs: {
      etcd: "packages/server/dist/main.js",
      etcdutl: "packages/utl/dist/main.js",
      proxies: "packages/proxy/dist/main.js",
    },
    libraries: { ...backupLibraries, "ordered-binary": "ordered-binary" },
    threads: {
      "commit-worker": "packages/server/dist/platform/lmdb/commit.worker.js",
      "fetch-worker": "packages/server/dist/platform/lmdb/fetch.worker.js",
      "log-worker": "packages/server/dist/platform/log/log.worker.js",
    },
  },
  {
    directory: "packages/ctl/bundle",
    programs: { etcdctl: "packages/ctl/dist/main.js" },
    libraries: { ...backupLibraries, yaml: "yaml" },
  },
];

/**
 * What a member imports later, if at all. These modules have files of their own: in one file with the others, all that
 * they import would have to be run on demand too, its constants would be variables, and a put would cost a sixth more.
 */
const neededLater =
  /node_modules.(?:agent-base|https?-proxy-agent|proxy-agent-negotiate|debug\b|ms\b|jose|@peculiar|asn1js|ws\b|yaml|node-unix-socket|prom-client|bintrees|tdigest|@opentelemetry|@grpc|@js-sdsl|@?protobufjs|long\b|lodash.camelcase)|span-exporter|packages.backup|restore-from|restore-snapshot|config-file|issue-certificate/;

stampCommit(process.cwd());
for (const { directory, programs, libraries, threads } of bundles) {
  // Renamed when whole: a launcher meets no part of a bundle.
  const unfinished = `${directory}.new`;
  rmSync(unfinished, { recursive: true, force: true });
  mkdirSync(unfinished);
  for (const [name, input] of Object.entries({ ...programs, ...libraries, ...threads })) {
    const { output } = await build({
      input: { [name]: input },
      platform: "node",
      plugins: [nativeParts],
      // Its main file is UMD, which hides its imports from a bundler.
      resolve: { alias: { "jsonc-parser": resolve("node_modules/jsonc-parser/lib/esm/main.js") } },
      external: name in libraries ? [] : Object.values(libraries),
      // Its native module would be loaded by programs that lock no file.
      treeshake: { moduleSideEffects: [{ test: /node_modules.fs-native-extensions/, sideEffects: false }] },
      logLevel: "warn",
      // One file for the program: a member that only prints its version loads it whole, most of it unread.
      // Which files a command loads is checked by loaded-modules.test.ts.
      checks: { ineffectiveDynamicImport: false, ineffectiveChunkOptimization: false, eval: name in programs },
      write: false,
      output: {
        format: "cjs",
        exports: "named",
        paths: Object.fromEntries(Object.entries(libraries).map(([file, library]) => [library, `./${file}.cjs`])),
        strict: true,
        // `import()` in a script with a code cache makes Node print a warning.
        dynamicImportInCjs: false,
        codeSplitting: name in programs && {
          groups: [name === "etcd" ? { name, test: (id) => !neededLater.test(id) } : { name, tags: ["$initial"] }],
        },
        sourcemap: true,
        comments: false,
        entryFileNames: "[name].cjs",
        // The programs of a directory have modules in common, and a chunk belongs to one program.
        chunkFileNames: name === "etcd" ? "[name].cjs" : `${name}-[name].cjs`,
      },
    });
    for (const file of output) {
      const content = file.type === "asset" ? file.source : name in programs ? programFile(file) : file.code;
      writeFileSync(join(unfinished, file.fileName), content);
    }
  }
  if ("etcd" in programs) await writeConsolePage(join(unfinished, "console"));
  rmSync(directory, { recursive: true, force: true });
  renameSync(unfinished, directory);
}
// An install from git does without: it would run a cluster on the user's machine.
if (!process.argv.includes("--no-code-cache"))
  await makeCodeCaches({
    etcd: resolve("packages/server/bundle/etcd.cjs"),
    etcdctl: resolve("packages/ctl/bundle/etcdctl.cjs"),
    etcdutl: resolve("packages/server/bundle/etcdutl.cjs"),
  }).catch((error: unknown) => {
    // Programs start without, too: a machine that builds need not be one that may run them.
    process.stderr.write(`no code caches: ${String(error)}\n`);
  });

function programFile({ code, isEntry }: OutputChunk): string {
  return withModulesOnDemand(isEntry ? wrapped(inAscii(code)) : code);
}

/** What `require` puts around a module is there already: a launcher would have to copy all of the text to add it. */
function wrapped(code: string): string {
  return `(function (exports, require, module, __filename, __dirname) {${code}\n})`;
}

/** Launchers read bundles at a byte a character. Other characters occur in literals only, where they can be escaped. */
function inAscii(code: string): string {
  return code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
