/** Decides which peer URLs `--join` stands for, and how URLs are looked up in a member table. */

import type { Member as ClusterMember } from "@etcd-ts/store";
import { clusterSizeMax } from "../config/join-settings.js";
import type { JoinTarget } from "../config/member-config.js";

/** With a domain, every list begins with ordinal 0, so members of different sizes cannot found separately. */
export function founderUrls(target: JoinTarget, clusterSize: number): readonly string[] {
  if (target.kind === "urls") return target.urls;
  const { scheme, prefix, domain, port } = target;
  return Array.from({ length: clusterSize }, (_, ordinal) => `${scheme}://${prefix}-${ordinal}.${domain}:${port}`);
}

/** A domain names all its ordinals, whatever the size is. */
export function namedUrls(target: JoinTarget): readonly string[] {
  return founderUrls(target, clusterSizeMax);
}

/** Where members of a cluster that was once larger may still run. */
export function higherOrdinalUrls(target: JoinTarget, clusterSize: number): readonly string[] {
  return target.kind === "urls" ? [] : founderUrls(target, clusterSizeMax).slice(clusterSize);
}

/** Returns undefined with a list of URLs, and for a member that is named otherwise. One that never started has no name. */
export function ordinalOf(target: JoinTarget, name: string, peerUrls: readonly string[]): number | undefined {
  if (target.kind === "urls") return undefined;
  const [, prefix, digits] = /^(.+)-(\d+)$/.exec(name) ?? [];
  if (prefix === target.prefix) return Number(digits);
  const ordinal = founderUrls(target, clusterSizeMax).findIndex((url) => peerUrls.includes(url));
  return ordinal < 0 ? undefined : ordinal;
}

export function listsAt(table: readonly ClusterMember[], id: bigint, url: string): boolean {
  return table.some((member) => member.id === id && sharesUrl(member.peerUrls, [url]));
}

export function listsUrl(table: readonly ClusterMember[], urls: readonly string[]): boolean {
  return table.some(({ peerUrls }) => sharesUrl(peerUrls, urls));
}

/** Host names are the same in any case. */
export function sharesUrl(left: readonly string[], right: readonly string[]): boolean {
  const folded = (url: string): string => (url.startsWith("http") ? url.toLowerCase() : url);
  return left.some((url) => right.some((other) => folded(url) === folded(other)));
}
