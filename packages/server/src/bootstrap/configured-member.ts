/** Notices the files of one member under the configuration of another, as after copying a directory or cloning a disk. */

import type { Membership } from "@etcd-ts/store";
import { BootstrapError } from "../config/bootstrap-error.js";
import type { MemberConfig } from "../config/member-config.js";
import { isSameText } from "../config/peer-urls.js";
import { replaceOrRestore, withAdvice } from "../storage/recovery-advice.js";

/**
 * Two processes under one id would each cast its vote. A member may change its name and its URLs, so only a configuration
 * that has both of another member is refused. Throws `BootstrapError`.
 */
export function checkConfiguredMember(
  config: MemberConfig,
  membership: Membership,
  log: { readonly directory: string; readonly memberId: bigint },
): void {
  if (config.forceNewCluster) return;
  const urls = config.initialAdvertisePeerUrls.map((url) => url.text);
  const configured = membership
    .members()
    .find(({ name, peerUrls }) => name === config.name && isSameText(peerUrls, urls));
  const own = membership.member(log.memberId);
  if (configured === undefined || own === undefined || own.id === configured.id) return;
  const finding =
    `write-ahead log ${log.directory} belongs to member ${own.id.toString(16)} (${own.name}), but --name and ` +
    `--initial-advertise-peer-urls are those of member ${configured.id.toString(16)} (${configured.name})`;
  const advice = `start ${configured.name} on its own data directory, since the volumes may be swapped; where that is lost, ${replaceOrRestore}`;
  throw new BootstrapError(withAdvice(finding, advice));
}
