/**
 * Builds the images that only tests use. It follows a Dockerfile, except for its FROM line: in place of
 * the base image it takes a shell, a few tools and the C library from this machine.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, realpathSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { imagePath, writeImageArchive } from "../../packaging/image-archive.js";

/** What the Dockerfile, the launchers, the chart and the manual use of `debian:trixie-slim`. */
const baseTools = ["sh", "bash", "cat", "grep", "install", "ln", "readlink", "rm", "sleep", "timeout"];
/** The parts of the C library that Node.js and the native modules load, and the tools do not. */
const baseLibraries = ["libdl.so.2", "libm.so.6", "libpthread.so.0", "libresolv.so.2", "librt.so.1", "libutil.so.1"];

const output = (program: string, ...words: string[]): string => execFileSync(program, words, { encoding: "utf8" });

/** Writes the image to `file`, in the format of `docker save`. `context` is the directory that COPY reads. */
export function buildImage(file: string, name: string, dockerfile: string, context: string): void {
  writeImageArchive(file, (root) => {
    const config = follow(dockerfile, { root, context });
    return { names: [name], architecture: process.arch, config, isRelease: false };
  });
}

/** Returns the image's configuration. */
function follow(dockerfile: string, { root, context }: { root: string; context: string }): Record<string, unknown> {
  const config: Record<string, unknown> = { Env: [`PATH=${imagePath}`] };
  for (const [, instruction, argument = ""] of dockerfile.matchAll(/^([^#\s]+) *(.*)$/gm)) {
    const [source = "", target = ""] = argument.split(" ");
    if (instruction === "FROM") writeBase(root);
    else if (instruction === "COPY") cpSync(join(context, source), join(root, target), { recursive: true });
    else if (instruction === "RUN") output("chroot", root, "/bin/sh", "-c", `PATH=${imagePath}; ${argument}`);
    else if (instruction === "CMD") config["Cmd"] = JSON.parse(argument);
    else assert.fail(`${instruction} is not supported`);
  }
  return config;
}

function writeBase(root: string): void {
  for (const directory of ["usr/bin", "usr/local/bin", "etc", "tmp"])
    mkdirSync(join(root, directory), { recursive: true });
  symlinkSync("usr/bin", join(root, "bin"));
  writeFileSync(join(root, "etc/nsswitch.conf"), "hosts: files dns\n");
  for (const tool of baseTools) {
    const program = `/bin/${tool}`;
    cpSync(realpathSync(program), join(root, "usr/bin", tool));
    const libraries = output("ldd", program).match(/\/\S+/g) ?? [];
    const libc = libraries.find((library) => library.endsWith("/libc.so.6")) ?? assert.fail("the tools need glibc");
    for (const library of [...libraries, ...baseLibraries.map((name) => join(libc, "..", name))]) {
      cpSync(realpathSync(library), join(root, library));
    }
  }
}
