/** Which peer URLs `--join` stands for. */

import { clusterSizeMax } from "../config/join-settings.js";
import type { JoinTarget } from "../config/member-config.js";

/** With a domain, every list begins with ordinal 0, so members of different sizes cannot found separately. */
export function founderUrls(target: JoinTarget, clusterSize: number): readonly string[] {
  if (target.kind === "urls") return target.urls;
  const { scheme, prefix, domain, port } = target;
  return Array.from({ length: clusterSize }, (_, ordinal) => `${scheme}://${prefix}-${ordinal}.${domain}:${port}`);
}

/** Where members of a cluster that was once larger may still run. */
export function higherOrdinalUrls(target: JoinTarget, clusterSize: number): readonly string[] {
  return target.kind === "urls" ? [] : founderUrls(target, clusterSizeMax).slice(clusterSize);
}

/** Undefined with a list of URLs, and for a member that is named otherwise. One that never started has no name. */
export function ordinalOf(target: JoinTarget, name: string, peerUrls: readonly string[]): number | undefined {
  if (target.kind === "urls") return undefined;
  const [, prefix, digits] = /^(.+)-(\d+)$/.exec(name) ?? [];
  if (prefix === target.prefix) return Number(digits);
  const ordinal = founderUrls(target, clusterSizeMax).findIndex((url) => peerUrls.includes(url));
  return ordinal < 0 ? undefined : ordinal;
}
