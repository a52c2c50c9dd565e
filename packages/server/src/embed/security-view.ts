/** What a member reports of the protection of its ports. */

import { isLoopbackUrl, type SecurityView } from "@etcd-ts/api";
import type { MemberConfig, TlsFiles } from "../config/member-config.js";
import { portTrust } from "../platform/security/port-trust.js";
import type { TlsInUse } from "./resource-rows.js";

export function securityMeter(config: MemberConfig, tls: TlsInUse): () => SecurityView {
  const { clientTls, peerTls, listenPeerUrls } = config;
  const meterOf = (files: TlsFiles, urls: MemberConfig["listenPeerUrls"], contents: TlsInUse["server"]) =>
    contents === undefined || files.isSelfSigned || !urls.some(({ text }) => /^(https|unixs):/i.test(text))
      ? undefined
      : portTrust(files, contents);
  const client = meterOf(clientTls, [...config.listenClientUrls, ...config.listenClientHttpUrls], tls.server);
  const peer = meterOf(peerTls, listenPeerUrls, tls.peerServer);
  const open = peerTls.isSelfSigned ? /^https?:/i : /^http:/i;
  const isPeerPortOpen = listenPeerUrls.some(({ text }) => open.test(text) && !isLoopbackUrl(text));
  return () => ({ client: client?.(), peer: peer?.(), isPeerPortOpen });
}
