/** The name by which a process without a cluster id tells its own cluster from a neighbour with the same credentials. */

import { encodeUtf8 } from "@etcd-ts/api";
import { FlagValues } from "../config/flag-values.js";
import type { JoinTarget } from "../config/member-config.js";
import type { Digest } from "../env.js";
import { hex } from "./exchange.js";
import { type Contact, claimAt, idOf } from "./messages.js";

/** It is a digest, so that its length is bounded. The sample configuration file sets the default token, which is no name. */
export function clusterNameOf(digest: Pick<Digest, "sha256">, token: string, target: JoinTarget): string {
  const digestOf = (text: string): string => hex(digest.sha256(encodeUtf8(text)).subarray(0, 16));
  if (token !== "" && token !== new FlagValues().get("initial-cluster-token")) return `token:${digestOf(token)}`;
  const setting = target.kind === "urls" ? target.urls.join() : `${target.prefix}.${target.domain.replace(/\.$/, "")}`;
  return `join:${digestOf(setting.toLowerCase())}`;
}

export function isFromToken(clusterName: string | undefined): boolean {
  return clusterName?.startsWith("token:") === true;
}

/** Whether the operator has told two clusters apart with `--initial-cluster-token`. Release 1.0.0 sends no name. */
export function isNamedApart(ownName: string, otherName: string | undefined): boolean {
  return (otherName ?? ownName) !== ownName && [ownName, otherName].some(isFromToken);
}

/** Whether a process has another name and another cluster id. Release 1.0.0 sends no name, which matches any. */
export function isStranger(
  own: { readonly clusterName: string; readonly clusterId?: bigint | undefined },
  contact: Contact,
): boolean {
  if ((contact.clusterName ?? own.clusterName) === own.clusterName) return false;
  const claim = claimAt(contact);
  return claim === undefined || idOf(claim.clusterId) !== own.clusterId;
}
