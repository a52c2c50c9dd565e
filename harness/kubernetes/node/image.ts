/**
 * Builds images without a container engine or a registry. It follows a Dockerfile, except for its FROM line: in place of
 * the base image it takes a shell, a few tools and the C library from this machine.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** What the Dockerfile, the launchers, the chart and the manual use of `debian:trixie-slim`. */
const baseTools = ["sh", "bash", "cat", "grep", "install", "ln", "readlink", "rm", "sleep", "timeout"];
/** The parts of the C library that Node.js and the native modules load, and the tools do not. */
const baseLibraries = ["libdl.so.2", "libm.so.6", "libpthread.so.0", "libresolv.so.2", "librt.so.1", "libutil.so.1"];
const path = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

const output = (program: string, ...words: string[]): string => execFileSync(program, words, { encoding: "utf8" });

/** Writes the image to `file`, in the format of `docker save`. `context` is the directory that COPY reads. */
export function buildImage(file: string, name: string, dockerfile: string, context: string): void {
  const work = mkdtempSync(`${file}.`);
  const root = join(work, "root");
  const config: Record<string, unknown> = { Env: [`PATH=${path}`] };
  for (const [, instruction, argument = ""] of dockerfile.matchAll(/^([^#\s]+) *(.*)$/gm)) {
    const [source = "", target = ""] = argument.split(" ");
    if (instruction === "FROM") writeBase(root);
    else if (instruction === "COPY") cpSync(join(context, source), join(root, target), { recursive: true });
    else if (instruction === "RUN") output("chroot", root, "/bin/sh", "-c", `PATH=${path}; ${argument}`);
    else if (instruction === "USER") config["User"] = argument;
    else if (instruction === "WORKDIR") config["WorkingDir"] = argument;
    else if (instruction === "CMD") config["Cmd"] = JSON.parse(argument);
    else assert.equal(instruction, "EXPOSE", `${instruction} is not supported`);
  }
  const layer = join(work, "layer.tar");
  output("tar", "--create", "--numeric-owner", `--file=${layer}`, `--directory=${root}`, ".");
  const rootfs = { type: "layers", diff_ids: [`sha256:${output("sha256sum", layer).split(" ")[0]}`] };
  const architecture = process.arch === "x64" ? "amd64" : process.arch;
  writeFileSync(join(work, "config.json"), JSON.stringify({ architecture, os: "linux", config, rootfs }));
  const manifest = [{ Config: "config.json", RepoTags: [name], Layers: ["layer.tar"] }];
  writeFileSync(join(work, "manifest.json"), JSON.stringify(manifest));
  output("tar", "--create", `--file=${file}`, `--directory=${work}`, "config.json", "manifest.json", "layer.tar");
  rmSync(work, { recursive: true });
}

function writeBase(root: string): void {
  for (const directory of ["usr/bin", "usr/local/bin", "etc", "tmp"])
    mkdirSync(join(root, directory), { recursive: true });
  symlinkSync("usr/bin", join(root, "bin"));
  writeFileSync(join(root, "etc/nsswitch.conf"), "hosts: files dns\n");
  for (const tool of baseTools) {
    const program = `/bin/${tool}`;
    cpSync(program, join(root, "usr/bin", tool), { dereference: true });
    const libraries = output("ldd", program).match(/\/\S+/g) ?? [];
    const libc = libraries.find((library) => library.endsWith("/libc.so.6")) ?? assert.fail("the tools need glibc");
    for (const library of [...libraries, ...baseLibraries.map((name) => join(libc, "..", name))]) {
      cpSync(library, join(root, library), { dereference: true });
    }
  }
}
