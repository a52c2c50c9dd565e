/** A member with the flags and certificates that kubeadm gives it, whose program is changed as an operator changes an image. */

import { rmSync } from "node:fs";
import { EtcdClient } from "@etcd-ts/client";
import { until } from "../cluster/cluster.js";
import { OpensslAuthority } from "../kubernetes/node/certificates.js";
import { freePort } from "../ports.js";
import { ourTool } from "./our-tool.js";
import { type Flags, type Kind, Program } from "./program.js";

/** Source: kubeadm phases/etcd/local.go getEtcdCommand. Version 1.34 chooses by the image's tag. */
export const kubeadmFlags: Readonly<Record<"for3.5" | "for3.6", Flags>> = {
  "for3.5": { "experimental-initial-corrupt-check": "true", "experimental-watch-progress-notify-interval": "5s" },
  "for3.6": { "feature-gates": "InitialCorruptCheck=true", "watch-progress-notify-interval": "5s" },
};

const patienceMs = 120_000;

export class MovingMember {
  readonly program: Program;
  readonly peerUrl: string;
  /** Its certificate names the user root. */
  readonly client: EtcdClient;
  /** They apply to the next start. */
  readonly flags: Record<string, string | undefined>;
  readonly #authority: OpensslAuthority;

  private constructor(program: Program, authority: OpensslAuthority, metricsPort: number, flags: Flags) {
    const clientUrl = `https://127.0.0.1:${program.port}`;
    const [own, root] = [authority.sign(program.name), authority.sign("root")];
    this.program = program;
    this.peerUrl = `https://127.0.0.1:${program.peerPort}`;
    this.#authority = authority;
    this.flags = {
      "listen-client-urls": clientUrl,
      "advertise-client-urls": clientUrl,
      "listen-peer-urls": this.peerUrl,
      "initial-advertise-peer-urls": this.peerUrl,
      "initial-cluster": `${program.name}=${this.peerUrl}`,
      "listen-metrics-urls": `http://127.0.0.1:${metricsPort}`,
      "snapshot-count": "10000",
      ...flags,
    };
    for (const prefix of ["", "peer-"]) {
      this.flags[`${prefix}cert-file`] = own.certificate;
      this.flags[`${prefix}key-file`] = own.key;
      this.flags[`${prefix}trusted-ca-file`] = authority.certificate;
      this.flags[`${prefix}client-cert-auth`] = "true";
    }
    const tls = { caFile: authority.certificate, certFile: root.certificate, keyFile: root.key };
    this.client = new EtcdClient({ endpoints: [clientUrl], tls, waitForReady: true, timeoutMs: patienceMs });
  }

  /** Starts a cluster of one. */
  static async found(kind: Kind, flags: Flags): Promise<MovingMember> {
    const program = await Program.place(kind);
    const member = new MovingMember(program, new OpensslAuthority(program.directory), await freePort(), flags);
    await member.start(kind);
    return member;
  }

  /** Adds a learner to this member's cluster, and does not start it. */
  async addLearner(name: string, flags: Flags): Promise<MovingMember> {
    const added = new MovingMember(await Program.place("ours", name), this.#authority, await freePort(), flags);
    const { members } = await whenAccepted(() => this.client.cluster.memberAdd([added.peerUrl], { learner: true }));
    added.flags["initial-cluster"] = members.map((member) => `${member.name || name}=${member.peerUrls[0]}`).join();
    added.flags["initial-cluster-state"] = "existing";
    return added;
  }

  async promote(learner: MovingMember): Promise<void> {
    const id = await learner.id();
    await whenAccepted(() => this.client.cluster.memberPromote(id));
    // It refuses most calls until it has applied the promotion itself.
    await until("the promotion on the learner", patienceMs, async () =>
      (await learner.client.maintenance.status()).isLearner ? undefined : true,
    );
  }

  async id(): Promise<bigint> {
    return (await this.client.maintenance.status()).header.memberId;
  }

  /** Rejects with the member's reason if it does not come to serve clients. */
  async start(as: Kind): Promise<void> {
    const { program } = this;
    if (await program.start(this.flags, { as }).says("ready to serve client requests", patienceMs)) return;
    const end = await program.ended();
    throw new Error(`${program.name} as ${as}: ${end}: ${end === "runs on" ? program.log : program.reason}`);
  }

  /** Returns what the command printed. */
  convert(): Promise<string> {
    return ourTool("etcdutl", "convert", "--data-dir", this.program.dataDirectory);
  }

  async moveTo(kind: Kind, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    await this.program.stop(signal);
    if (this.program.runs === "ours" && kind !== "ours") await this.convert();
    await this.start(kind);
  }

  /** Stops the member and deletes its data. Returns the flags with which `snapshot restore` makes it a cluster of one. */
  async clearForRestore(): Promise<readonly string[]> {
    const { name, dataDirectory } = this.program;
    await this.program.stop("SIGKILL");
    rmSync(dataDirectory, { recursive: true });
    const urls = [`--initial-cluster=${name}=${this.peerUrl}`, `--initial-advertise-peer-urls=${this.peerUrl}`];
    return [`--name=${name}`, `--data-dir=${dataDirectory}`, ...urls];
  }

  /** Returns a version such as "3.6". */
  async clusterVersion(): Promise<string | undefined> {
    const metrics = await (await fetch(`${this.flags["listen-metrics-urls"]}/metrics`)).text();
    return /^etcd_cluster_version\{cluster_version="(.*)"\} 1$/m.exec(metrics)?.[1];
  }
}

/** A change of members is refused until the peers have been connected for a while, and a learner has caught up. */
function whenAccepted<Result>(change: () => Promise<Result>): Promise<Result> {
  return until("accepted change of members", patienceMs, () =>
    change().catch((error: Error) => {
      if (/unhealthy cluster|in sync with leader/.test(error.message)) return undefined;
      throw error;
    }),
  );
}
