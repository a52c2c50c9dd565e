/** The container image of a release: its archive on a few of Debian's packages. docs/operations/archive.md describes it. */

import { execFileSync } from "node:child_process";
import { chmodSync, mkdirSync, readdirSync, symlinkSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { imageArchitecture, imagePath, writeImageArchive } from "../../harness/packaging/image-archive.js";
import { imageNames } from "../../harness/packaging/image-names.js";
import { authoritiesFile, writeDebian } from "./debian.js";

const installed = "/opt/etcd-ts";

const config = {
  // kubeadm names no user, and its keys and data belong to root.
  User: "0:0",
  // Without the last two, connections to S3 would trust the authorities that are compiled into Node.js instead.
  Env: [`PATH=${imagePath}`, `SSL_CERT_FILE=${authoritiesFile}`, "NODE_OPTIONS=--use-openssl-ca"],
  Cmd: ["/usr/local/bin/etcd"],
  WorkingDir: "/var/lib/etcd",
  ExposedPorts: { "2379/tcp": {}, "2380/tcp": {} },
};

/** Where a release has the image that belongs to an archive. */
export function imageFileOf(archive: string): string {
  return archive.replace(/\.tar\.gz$/, ".image.tar");
}

/**
 * Writes the image of the release archive at the path `archive` into the directory `output`, and returns its file name.
 * It downloads from Debian, and throws where it cannot.
 */
export function writeImage(output: string, archive: string): string {
  const [, version, architecture] = /^etcd-ts-(.+)-linux-(x64|arm64)\.tar\.gz$/.exec(basename(archive)) ?? [];
  if (version === undefined || architecture === undefined) {
    throw new Error(`${archive} is not named etcd-ts-VERSION-linux-ARCHITECTURE.tar.gz`);
  }
  const name = imageFileOf(basename(archive));
  const labels = { "org.opencontainers.image.title": "etcd-ts", "org.opencontainers.image.version": version };
  writeImageArchive(join(output, name), (root) => {
    writeDebian(root, imageArchitecture(architecture));
    install(root, resolve(archive));
    const names = Object.values(imageNames(version));
    return { names, architecture, config: { ...config, Labels: labels }, isRelease: true };
  });
  return name;
}

function install(root: string, archive: string): void {
  for (const path of [installed, "usr/local/bin", config.WorkingDir]) mkdirSync(join(root, path), { recursive: true });
  const cwd = join(root, installed);
  execFileSync("tar", ["--extract", "--gzip", "--no-same-owner", "--strip-components=1", `--file=${archive}`], { cwd });
  for (const program of readdirSync(join(cwd, "bin"))) {
    symlinkSync(join(installed, "bin", program), join(root, "usr/local/bin", program));
  }
  // Every user can run the programs and only root can change them, whatever the builder's umask is.
  execFileSync("chmod", ["--recursive", "u=rwX,go=rX,a-st", root]);
  for (const path of ["tmp", "var/tmp"]) chmodSync(join(root, path), 0o1777);
  chmodSync(join(root, "root"), 0o700);
}
