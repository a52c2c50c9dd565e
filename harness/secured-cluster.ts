/** Members that run from the folders of `etcdutl cert`, with nothing but the settings in those folders. */

import { execFile } from "node:child_process";
import { cpSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Kind, Program } from "./operate/program.js";
import { repository } from "./repository.js";

export interface Ran {
  readonly code: number;
  /** Both outputs. */
  readonly text: string;
}

export class SecuredCluster {
  readonly directory: string = mkdtempSync(join(tmpdir(), "etcd-cert-"));
  readonly members: Program[] = [];

  /** Runs a shell command in the directory, with our programs on the path and the settings of a user for etcdctl. */
  run(command: string, user = "root"): Promise<Ran> {
    const settings = `certs/users/${user}/etcdctl.sh`;
    const env = { PATH: `${repository}/bin:${process.env["PATH"]}`, ETCDCTL_COMMAND_TIMEOUT: "60s" };
    return new Promise((resolve) => {
      const script = `exec 2>&1; if [ -f ${settings} ]; then . ${settings}; fi; ${command}`;
      execFile("bash", ["-c", script], { cwd: this.directory, env }, (error, text) =>
        resolve({ code: Number(error?.code ?? 0), text }),
      );
    });
  }

  /** As `run`, but it throws if the command fails. */
  async output(command: string, user = "root"): Promise<string> {
    const { code, text } = await this.run(command, user);
    if (code !== 0) throw new Error(`${command} ended with ${code}: ${text}`);
    return text;
  }

  /** Each member has a loopback address of its own, because its peer port must follow its client port. */
  async start(
    kinds: readonly Kind[],
    options: { readonly init?: string; readonly flags?: Record<string, string> } = {},
  ): Promise<void> {
    for (const [index, kind] of kinds.entries()) this.members.push(await Program.place(kind, `m${index + 1}`));
    const addresses = this.members.map(({ name, port }, index) => `${name}=127.0.77.${index + 1}:${port}`);
    await this.output(`etcdutl cert init certs ${addresses.join(" ")} ${options.init ?? ""}`);
    for (const member of this.members) this.startMember(member, options.flags);
    for (const member of this.members) {
      if (!(await member.says("ready to serve client requests"))) throw new Error(member.log);
    }
  }

  /** Gives each member its folder, as an operator does after a change. */
  copyFolders(members: readonly Program[] = this.members): void {
    for (const { name, directory } of members)
      cpSync(join(this.directory, "certs/members", name), join(directory, "tls"), { recursive: true });
  }

  startMember(member: Program, flags: Record<string, string> = {}): void {
    this.copyFolders([member]);
    const none = Object.fromEntries(Object.keys(member.flags).map((name) => [name, undefined]));
    const script = 'set -a; eval "$(sed "s,/etc/etcd/tls,$PWD/tls," tls/etcd.env)"; exec "$@"';
    member.start({ ...none, "data-dir": member.dataDirectory, ...flags }, { under: ["sh", "-c", script, "sh"] });
  }

  async close(): Promise<void> {
    for (const member of this.members) await member.remove();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
