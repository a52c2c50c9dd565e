/** The files of a folder that follow from the inventory: the trusted CAs, the revocation lists and the settings. */

import { checkedInstallPath } from "./arguments.js";
import { folderOf, type Holder, type Inventory, type MemberEntry, membersOf, type Side, sides } from "./inventory.js";

export interface FolderFile {
  /** Relative to the directory. */
  readonly path: string;
  readonly content: string;
  readonly encoding?: "base64";
  readonly isSecret?: true;
}

/** `root` is the absolute path of the directory. */
export function sharedFiles(inventory: Inventory, holder: Holder, root: string): readonly FolderFile[] {
  const folder = folderOf(holder);
  const bundle = (side: Side): string => inventory.trusted.map(({ certificates }) => certificates[side]).join("");
  const clientCa = { path: `${folder}/ca.crt`, content: bundle("client") };
  if (holder.kind === "user") return [clientCa, { path: `${folder}/etcdctl.sh`, content: userSettings(inventory) }];
  const { join, revocationLists, installPath = checkedInstallPath(`${root}/${folder}`) } = inventory;
  return [
    clientCa,
    { path: `${folder}/peer-ca.crt`, content: bundle("peer") },
    ...sides.map(
      (side): FolderFile => ({ path: `${folder}/${side}.crl`, content: revocationLists[side], encoding: "base64" }),
    ),
    ...(join === undefined
      ? []
      : [{ path: `${folder}/join-token`, content: `${join.token}\n`, isSecret: true } as const]),
    { path: `${folder}/etcd.env`, content: memberSettings(inventory, holder, installPath) },
  ];
}

export function urlOf({ hosts, clientPort }: MemberEntry, side: Side, host: string = hosts[0]): string {
  return `https://${host.includes(":") ? `[${host}]` : host}:${side === "client" ? clientPort : clientPort + 1}`;
}

export function isLoopback(host: string): boolean {
  return /^(127\.[\d.]+|::1|localhost)$/.test(host);
}

/** Both systemd and a shell can read it. */
function memberSettings(inventory: Inventory, member: MemberEntry, path: string): string {
  const listenHost = listenHostOf(member);
  const settings = {
    NAME: member.name,
    LISTEN_CLIENT_URLS: urlOf(member, "client", listenHost),
    ADVERTISE_CLIENT_URLS: urlOf(member, "client"),
    LISTEN_PEER_URLS: urlOf(member, "peer", listenHost),
    INITIAL_ADVERTISE_PEER_URLS: urlOf(member, "peer"),
    INITIAL_CLUSTER_TOKEN: inventory.clusterName,
    ...membershipSettings(inventory, member, path),
    CERT_FILE: `${path}/server.crt`,
    KEY_FILE: `${path}/server.key`,
    TRUSTED_CA_FILE: `${path}/ca.crt`,
    CLIENT_CRL_FILE: `${path}/client.crl`,
    CLIENT_CERT_AUTH: "true",
    PEER_CERT_FILE: `${path}/peer.crt`,
    PEER_KEY_FILE: `${path}/peer.key`,
    PEER_TRUSTED_CA_FILE: `${path}/peer-ca.crt`,
    PEER_CRL_FILE: `${path}/peer.crl`,
    PEER_CLIENT_CERT_AUTH: "true",
  };
  const lines = Object.entries(settings).map(
    ([name, value]) => `ETCD_${name}=${/^[\w./:,=-]*$/.test(value) ? value : `'${value}'`}\n`,
  );
  return `# etcdutl cert rewrites this file, so add your own settings to a copy.\n${lines.join("")}`;
}

/** etcd listens only on addresses, and a machine behind NAT does not have the address that it advertises. */
function listenHostOf({ hosts }: MemberEntry): string {
  const [first] = hosts;
  if (hosts.every(isLoopback) || (hosts.length === 1 && /:|^[\d.]+$/.test(first))) return first;
  return hosts.some((host) => host.includes(":")) ? "::" : "0.0.0.0";
}

function membershipSettings(inventory: Inventory, member: MemberEntry, path: string): Readonly<Record<string, string>> {
  const members = membersOf(inventory);
  // A member that is added must find the members before it, and a founder must not wait for it.
  const known = member.isFounder
    ? members.filter(({ isFounder }) => isFounder)
    : members.slice(0, members.indexOf(member) + 1);
  if (inventory.join === undefined) {
    return {
      INITIAL_CLUSTER: known.map((each) => `${each.name}=${urlOf(each, "peer")}`).join(),
      INITIAL_CLUSTER_STATE: member.isFounder ? "new" : "existing",
    };
  }
  return {
    JOIN: known
      .filter((each) => member.isFounder || each !== member)
      .map((each) => urlOf(each, "peer"))
      .join(),
    JOIN_TOKEN_FILE: `${path}/join-token`,
    CLUSTER_SIZE: String(inventory.join.size),
  };
}

/** It finds its own folder, so that the folder can be copied anywhere. */
function userSettings(inventory: Inventory): string {
  const endpoints = membersOf(inventory).map((member) => urlOf(member, "client"));
  return `# Source this file in Bash or Zsh.
etcd_folder=$(CDPATH= cd -- "$(dirname -- "\${BASH_SOURCE:-$0}")" >/dev/null && pwd)
export ETCDCTL_ENDPOINTS='${endpoints.join()}'
export ETCDCTL_CACERT="$etcd_folder/ca.crt" ETCDCTL_CERT="$etcd_folder/client.crt" ETCDCTL_KEY="$etcd_folder/client.key"
unset etcd_folder
`;
}
