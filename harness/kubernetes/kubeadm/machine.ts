/** A root shell on a machine that `boot` has started. All its state is on the machine, so a later process can take over. */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { appendFileSync, existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { EtcdClient } from "@etcd-ts/client";
import { nodePrograms, type Outcome, patienceMs } from "../node/node.js";
import { debianRoot } from "../node/runtime.js";
import { clientAt } from "../node/writer.js";
import { containerdPrograms } from "./images.js";

export class Machine {
  readonly name: string;
  readonly address: string;
  /** Holds the machine's own files. */
  readonly directory: string;
  readonly logDirectory: string;
  readonly environment: Readonly<Record<string, string>>;

  /** `parent` is the directory of the isolated run. */
  constructor(parent: string, ordinal: number) {
    this.name = `cp${ordinal}`;
    this.address = `10.0.0.${ordinal}`;
    this.directory = join(parent, this.name);
    this.logDirectory = join(parent, "logs", this.name);
    const debian = [containerdPrograms, `${debianRoot}/usr/bin`, `${debianRoot}/usr/sbin`];
    const programs = [join(this.directory, "bin"), nodePrograms, ...debian];
    this.environment = {
      PATH: [...programs, "/usr/sbin:/usr/bin:/sbin:/bin"].join(":"),
      LD_LIBRARY_PATH: join(debianRoot, "libraries"),
      HOME: join(this.directory, "home"),
      BASH_ENV: join(this.directory, "home/.bashrc"),
      TMPDIR: join(this.directory, "tmp"),
      KUBECONFIG: "/etc/kubernetes/admin.conf",
    };
  }

  /** The words that make a command run on this machine, in its home directory. */
  get enter(): readonly string[] {
    const variables = Object.entries(this.environment).map((pair) => pair.join("="));
    return ["nsenter", `--target=${this.#pid}`, "--all", "--wd", "env", ...variables];
  }

  /** Where this process finds a file of the machine. A relative path is in the home directory. */
  path(file: string): string {
    return `/proc/${this.#pid}/root${resolve(this.directory, "home", file)}`;
  }

  read(file: string): string {
    return readFileSync(this.path(file), "utf8");
  }

  write(file: string, content: string): void {
    writeFileSync(this.path(file), content);
  }

  /** Runs commands in bash up to the first that fails, and records them with their output in commands.log. */
  async attempt(script: string): Promise<Outcome> {
    this.#record(script.trim().replace(/^ */gm, "$ "));
    // In a variable, the script is no part of a command line, where `pgrep --full` would find it.
    const options = { env: { ...this.environment, SCRIPT: script }, maxBuffer: 2 ** 26 };
    const shell = [
      "timeout",
      "--kill-after=10",
      `${(2 * patienceMs) / 1000}`,
      "bash",
      "--norc",
      "-ec",
      'eval "$SCRIPT"',
    ];
    const outcome = await new Promise<Outcome>((done) => {
      execFile("env", [...this.enter, ...shell], options, (error, stdout, stderr) =>
        done({ code: error === null ? 0 : Number(error.code) || -1, stdout, output: stdout + stderr }),
      ).stdin?.end();
    });
    this.#record(`${outcome.output}exit code ${outcome.code}`);
    return outcome;
  }

  /** Returns the standard output. Fails if a command fails. */
  async run(script: string): Promise<string> {
    const { code, stdout, output } = await this.attempt(script);
    assert.equal(code, 0, `${this.name}: ${script}\n${output}`);
    return stdout;
  }

  /** Runs `script`, which imports an image archive, unless the machine has imported this file already. */
  async load(file: string, script = `ctr --namespace=k8s.io images import "${file}"`): Promise<void> {
    const { ino, mtimeMs } = statSync(file);
    const record = join(this.directory, `imported-${ino}-${mtimeMs}`);
    if (existsSync(record)) return;
    await this.run(script);
    writeFileSync(record, file);
  }

  /** Makes `load` import every archive again. */
  forgetImports(): void {
    for (const name of readdirSync(this.directory))
      if (name.startsWith("imported-")) rmSync(join(this.directory, name));
  }

  /** The image in the manifest of a static pod, if there is one. */
  imageOf(component: string): string | undefined {
    const manifest = `/etc/kubernetes/manifests/${component}.yaml`;
    return existsSync(this.path(manifest)) ? /image: (\S+)/.exec(this.read(manifest))?.[1] : undefined;
  }

  /** What each container of a static pod has logged, oldest first. */
  logsOf(component: string): readonly string[] {
    return readdirSync(this.logDirectory)
      .filter((name) => name.startsWith(`kube-system_${component}-`))
      .map((name) => join(this.logDirectory, name))
      .sort((a, b) => statSync(a).mtimeMs - statSync(b).mtimeMs)
      .map((file) => readFileSync(file, "utf8"));
  }

  /** Calls this machine's member, with the API server's certificate. */
  async withClient<T>(use: (client: EtcdClient) => Promise<T>): Promise<T> {
    const pki = this.path("/etc/kubernetes/pki");
    const own = `${pki}/apiserver-etcd-client`;
    const client = clientAt(this.address, {
      tls: { caFile: `${pki}/etcd/ca.crt`, certFile: `${own}.crt`, keyFile: `${own}.key` },
    });
    try {
      return await use(client);
    } finally {
      client.close();
    }
  }

  get #pid(): number {
    return Number(readFileSync(join(this.directory, "pid"), "utf8"));
  }

  #record(text: string): void {
    appendFileSync(
      join(this.logDirectory, "../commands.log"),
      `[${this.name} ${new Date().toISOString()}]\n${text}\n\n`,
    );
  }
}
