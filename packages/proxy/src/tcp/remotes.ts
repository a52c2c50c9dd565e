/**
 * The members behind the gateway, and which one the next connection goes to: one of those with the best priority, by
 * weight, or in turn when they have none. One that cannot be reached is left out until it is found to be back, or no other
 * is left.
 *
 * Source: RFC 2782; etcd server/proxy/tcpproxy/userspace.go, by what it does.
 */

export interface Remote {
  readonly host: string;
  readonly port: number;
  readonly priority: number;
  /** Share of the connections; 0 = hardly any beside others that have one. */
  readonly weight: number;
}

/** How often one without weight is taken while others have one. */
const weightlessShare = 0.01;

export class Remotes {
  readonly #remotes: readonly Remote[];
  readonly #inactive: Set<Remote> = new Set();
  /** Uniform in [0, 1). */
  readonly #random: () => number;
  #nextIndex = 0;

  constructor(remotes: readonly Remote[], random: () => number) {
    this.#remotes = remotes;
    this.#random = random;
  }

  get inactive(): readonly Remote[] {
    return [...this.#inactive];
  }

  /** Returns whether that is a change. */
  setActive(remote: Remote, active: boolean): boolean {
    const wasActive = !this.#inactive.has(remote);
    if (active) this.#inactive.delete(remote);
    else this.#inactive.add(remote);
    return active !== wasActive;
  }

  /** Undefined when all are in `except`. */
  pick(except: readonly Remote[] = []): Remote | undefined {
    const left = this.#remotes.filter((remote) => !except.includes(remote));
    const active = left.filter((remote) => !this.#inactive.has(remote));
    // After a rolling restart every member may have been left out, although all are back.
    const candidates = active.length > 0 ? active : left;
    const priority = Math.min(...candidates.map((remote) => remote.priority));
    const best = candidates.filter((remote) => remote.priority === priority);
    const weighted = best.filter(({ weight }) => weight > 0);
    const others = best.filter(({ weight }) => weight === 0);
    if (weighted.length === 0 || (others.length > 0 && this.#random() < weightlessShare)) {
      return others[this.#nextIndex++ % Math.max(1, others.length)];
    }
    let chosen = this.#random() * weighted.reduce((sum, { weight }) => sum + weight, 0);
    return weighted.find(({ weight }) => {
      chosen -= weight;
      return chosen < 0;
    });
  }
}

export function remoteText({ host, port }: Pick<Remote, "host" | "port">): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}
