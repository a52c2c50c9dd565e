/** The surges of the overload benchmark, and the goodput that each should reach. */

export type Kind = "updates" | "puts" | "grants" | "sign-ins" | "pages" | "gets" | "connections";

export interface Surge {
  readonly name: string;
  /** Together they are offered `factor` times what the cluster can take, in equal parts. */
  readonly kinds: readonly Kind[];
  readonly factor: number;
  /** Without a number, `factor` times as many callers as are served in a second retry for ever. */
  readonly attempts?: number;
  /** By default the calls are spread over all members, as a client with all endpoints spreads them. */
  readonly through?: "follower" | "leader";
  /** Default: 2000. */
  readonly deadlineMs?: number;
  /** Each sync takes up to `syncMsMax` longer during the load. `perSecond` stands for the capacity, and CPU time is not limited. */
  readonly slowDisk?: { readonly syncMsMax: number; readonly perSecond: number };
  /** The least goodput of each kind, as a share of that kind's capacity. */
  readonly target: number;
}

const twice = { factor: 2, attempts: 3 } as const;
const updates = { kinds: ["updates"] } as const;
const slowDisk = { syncMsMax: 120, perSecond: 200 } as const;

export const surges: readonly Surge[] = [
  { name: "updates", ...updates, ...twice, target: 0.8 },
  { name: "updates-follower", ...updates, ...twice, through: "follower", target: 0.5 },
  { name: "updates-leader", ...updates, ...twice, through: "leader", target: 0.5 },
  {
    name: "slow-disk",
    ...updates,
    factor: 1,
    attempts: 1,
    through: "follower",
    deadlineMs: 500,
    slowDisk,
    target: 0.95,
  },
  { name: "sign-ins", kinds: ["sign-ins"], ...twice, target: 0.8 },
  { name: "grants", kinds: ["grants"], ...twice, target: 0.7 },
  { name: "puts", kinds: ["puts"], ...twice, target: 0.7 },
  { name: "pages", kinds: ["pages"], ...twice, target: 0.7 },
  { name: "connections", kinds: ["connections"], ...twice, target: 0.7 },
  { name: "gets", kinds: ["gets"], ...twice, target: 0.7 },
  { name: "updates-5x-once", ...updates, factor: 5, attempts: 1, target: 0.7 },
  { name: "updates-5x", ...updates, factor: 5, attempts: 3, target: 0.35 },
  { name: "updates-closed", ...updates, factor: 10, target: 0.7 },
  { name: "mix", kinds: ["updates", "grants", "sign-ins", "pages", "connections"], ...twice, target: 0.1 },
  { name: "mix-with-gets", kinds: ["updates", "pages", "gets"], ...twice, target: 0.1 },
];
