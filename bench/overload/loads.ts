/** The surges of the overload benchmark, and the goodput that each should reach. */

export type Kind = "updates" | "puts" | "grants" | "sign-ins" | "pages" | "gets" | "connections";

export interface Surge {
  readonly name: string;
  /** Together they are offered `factor` times what the cluster can take, in equal parts. */
  readonly kinds: readonly Kind[];
  readonly factor: number;
  /** Without a number, `factor` times as many callers as are served in a second retry for ever. */
  readonly attempts?: number;
  /** The CPU time of each member, if these calls are so cheap that the load generator could not keep up with the default. */
  readonly cores?: number;
  /** The least goodput of each kind, as a share of that kind's capacity. */
  readonly target: number;
}

const twice = { factor: 2, attempts: 3 } as const;
const updates = { kinds: ["updates"] } as const;

export const surges: readonly Surge[] = [
  { name: "updates", ...updates, ...twice, target: 0.8 },
  { name: "sign-ins", kinds: ["sign-ins"], ...twice, target: 0.8 },
  { name: "grants", kinds: ["grants"], cores: 0.15, ...twice, target: 0.7 },
  { name: "puts", kinds: ["puts"], cores: 0.15, ...twice, target: 0.7 },
  { name: "pages", kinds: ["pages"], ...twice, target: 0.7 },
  { name: "connections", kinds: ["connections"], cores: 0.2, ...twice, target: 0.7 },
  { name: "gets", kinds: ["gets"], cores: 0.1, ...twice, target: 0.7 },
  { name: "updates-5x-once", ...updates, factor: 5, attempts: 1, target: 0.7 },
  { name: "updates-5x", ...updates, factor: 5, attempts: 3, target: 0.35 },
  { name: "updates-closed", ...updates, factor: 10, target: 0.7 },
  { name: "mix", kinds: ["updates", "grants", "sign-ins", "pages", "connections"], ...twice, target: 0.1 },
  { name: "mix-with-gets", kinds: ["updates", "pages", "gets"], cores: 0.15, ...twice, target: 0.1 },
];
