/**
 * The part of the image that comes from Debian: the C library, a shell, basic tools and the public certificate authorities.
 * apt verifies the packages and keeps its state in a directory of its own. They are unpacked and never run, so this needs no
 * root, changes nothing on the machine, and works for any architecture.
 */

import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";

export const authoritiesFile = "/etc/ssl/certs/ca-certificates.crt";

const suite = "trixie";
const keyring = "/usr/share/keyrings/debian-archive-keyring.gpg";
/** The chart's rollback check needs bash and grep, and `kubectl cp` needs tar. mawk is the smallest awk that base-files takes. */
const packages = ["base-files", "bash", "coreutils", "dash", "grep", "libstdc++6", "mawk", "tar"];
const commandMsMax = 600_000;

/** What the packages' installation scripts or a container runtime would write. */
const systemFiles: Readonly<Record<string, string>> = {
  "etc/passwd": "root:x:0:0::/root:/bin/sh\netcd:x:1000:1000::/:/bin/sh\n",
  "etc/group": "root:x:0:\netcd:x:1000:\n",
  "etc/nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
  "etc/hosts": "127.0.0.1 localhost\n::1 localhost\n",
  "etc/resolv.conf": "",
};

const sourcesHeading = `This image holds files of these Debian packages, unchanged. The licence of each is in
/usr/share/doc/PACKAGE/copyright, which may refer to /usr/share/common-licenses. The address is that of its source code.
The licences of all other files are in /opt/etcd-ts/LICENSE and /opt/etcd-ts/THIRD-PARTY-LICENSES.
`;

/** Fills the empty directory `root` from the current packages. `architecture` is Debian's name, such as `amd64`. */
export function writeDebian(root: string, architecture: string): void {
  if (!existsSync(keyring)) throw new Error(`${keyring} is missing: install the package debian-archive-keyring`);
  const work = mkdtempSync(join(tmpdir(), "etcd-debian-"));
  try {
    const controls = download(work, architecture).map((file) => {
      run(work, "dpkg-deb", "--extract", file, root);
      return run(work, "dpkg-deb", "--field", file);
    });
    removeUnused(root);
    writeFiles(root, {
      ...systemFiles,
      [authoritiesFile]: authorities(root),
      // Vulnerability scanners read this list.
      "var/lib/dpkg/status": controls.map((text) => text.replace("\n", "\nStatus: install ok installed\n")).join("\n"),
      "usr/share/doc/SOURCES": `${sourcesHeading}\n${controls.map(sourceLine).join("")}`,
    });
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** Returns the paths of the packages and their dependencies. The machine's settings for proxies still apply. */
function download(work: string, architecture: string): readonly string[] {
  const sources = [`debian ${suite}`, `debian-security ${suite}-security`];
  writeFiles(work, {
    status: "",
    "sources.list": sources.map((each) => `deb [signed-by=${keyring}] http://deb.debian.org/${each} main\n`).join(""),
    "apt.conf": [
      // The machine's hooks and further indexes are for its own packages.
      "#clear APT::Update; #clear APT::Architectures; #clear APT::Default-Release; #clear AptCli::Hooks;",
      "#clear Acquire::IndexTargets::deb::DEP-11;",
      `Dir { State "${work}"; State::status "${work}/status"; Cache "${work}"; Log "${work}"; };`,
      `Dir::Etc { SourceList "${work}/sources.list"; SourceParts "${work}/empty"; };`,
      `Dir::Etc { Preferences "${work}/preferences"; PreferencesParts "${work}/empty"; };`,
      `APT { Architecture "${architecture}"; Architectures "${architecture}"; Install-Recommends "false"; };`,
      'Acquire::Languages "none";\n',
    ].join("\n"),
  });
  for (const name of ["archives/partial", "lists/partial", "empty"]) mkdirSync(join(work, name), { recursive: true });
  const archives = join(work, "archives");
  const apt = (...words: string[]): string => run(archives, "apt-get", `--config-file=${work}/apt.conf`, ...words);
  // Without this option, apt would go on without the security updates if it cannot reach them.
  apt("update", "--error-on=any");
  apt("install", "--download-only", "--yes", ...packages);
  // Only its installation script needs its dependencies.
  apt("download", "ca-certificates");
  const files = readdirSync(archives).filter((name) => name.endsWith(".deb"));
  return files.sort().map((name) => join(archives, name));
}

/** Removes translations, character sets and documentation, but not the licences. */
function removeUnused(root: string): void {
  const directories = ["usr/share/info", "usr/share/lintian", "usr/share/locale", "usr/share/man"];
  const characterSets = readdirSync(join(root, "usr/lib")).map((name) => `usr/lib/${name}/gconv`);
  run(root, "rm", "--recursive", "--force", ...directories, ...characterSets);
  run(root, "find", "usr/share/doc", "-mindepth", "2", "!", "-type", "d", "!", "-name", "copyright", "-delete");
}

function authorities(root: string): string {
  const directory = join(root, "usr/share/ca-certificates/mozilla");
  const files = readdirSync(directory).sort();
  return files.map((name) => `${readFileSync(join(directory, name), "utf8").trim()}\n`).join("");
}

/** The field `Source` has a name and a version only where they differ from the package's. */
export function sourceLine(control: string): string {
  const field = (name: string): string => new RegExp(`^${name}: (.*)$`, "m").exec(control)?.[1] ?? "";
  const [, name = field("Package"), version = field("Version")] = /^(\S+)(?: \((.*)\))?$/.exec(field("Source")) ?? [];
  const address = `https://snapshot.debian.org/package/${name}/${encodeURIComponent(version)}/`;
  return `${field("Package")} ${field("Version")} ${address}\n`;
}

function writeFiles(directory: string, files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
}

function run(cwd: string, program: string, ...words: string[]): string {
  const { status, error, stdout, stderr } = spawnSync(program, words, { cwd, encoding: "utf8", timeout: commandMsMax });
  if (error !== undefined) throw new Error(`${program} is missing or did not finish (${error.message})`);
  if (status !== 0) throw new Error(`${program} failed: ${stderr.trim()}`);
  return stdout;
}
