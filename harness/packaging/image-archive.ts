/**
 * Packs a directory as a container image of one layer, in the layout of `docker save`. It needs GNU tar and gzip, and no root.
 *
 * Source: moby image/tarexport/load.go; containerd core/images/archive/importer.go.
 */

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";

export const imagePath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export interface ImageSettings {
  /** Each with its tag. */
  readonly names: readonly string[];
  /** As Node.js names it. */
  readonly architecture: string;
  /** The field `config` of an OCI image configuration. */
  readonly config: Readonly<Record<string, unknown>>;
  /** A release's layer is compressed, and its files belong to root whoever builds it. */
  readonly isRelease: boolean;
}

/** The name that images and Debian have for one of Node's architectures. */
export function imageArchitecture(architecture: string): string {
  return architecture === "x64" ? "amd64" : architecture;
}

/** `fill` writes the files into an empty directory, and returns the settings. A failure leaves no file behind. */
export function writeImageArchive(file: string, fill: (root: string) => ImageSettings): void {
  const work = mkdtempSync(`${resolve(file)}.`);
  const run = (program: string, ...words: string[]): string =>
    execFileSync(program, words, { cwd: work, encoding: "utf8" });
  try {
    mkdirSync(join(work, "root"));
    const { names, architecture, config, isRelease } = fill(join(work, "root"));
    const create = ["--create", "--sort=name", "--numeric-owner", ...(isRelease ? ["--owner=0", "--group=0"] : [])];
    run("tar", ...create, "--file=layer.tar", "--directory=root", ".");
    const rootfs = { type: "layers", diff_ids: [`sha256:${run("sha256sum", "layer.tar").split(" ")[0]}`] };
    // The layer is compressed and the archive is not, because older versions of ctr read only a plain archive.
    if (isRelease) run("gzip", "--no-name", "layer.tar");
    const layer = isRelease ? "layer.tar.gz" : "layer.tar";
    const created = new Date().toISOString();
    const platform = { os: "linux", architecture: imageArchitecture(architecture) };
    const image = { ...platform, created, config, rootfs, history: [{ created }] };
    const manifest = [{ Config: "config.json", RepoTags: names, Layers: [layer] }];
    writeFileSync(join(work, "config.json"), JSON.stringify(image));
    writeFileSync(join(work, "manifest.json"), JSON.stringify(manifest));
    run("tar", ...create, "--file=image.tar", "manifest.json", "config.json", layer);
    renameSync(join(work, "image.tar"), file);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}
