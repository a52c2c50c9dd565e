/** Reads the names and addresses on the command line. They end up in paths, certificates and files that shells read. */

import { badArguments, quote } from "@etcd-ts/cli";
import type { Address } from "./inventory.js";

/** A common name has at most 64 characters. */
const memberName = /^\w[\w.-]{0,63}$/;
const userName = /^[\p{L}\p{N}_][\p{L}\p{N}_.@:+-]{0,63}$/u;
const hostName = /^(?=.{1,253}$)(?:[a-z\d_](?:[\w-]{0,61}[a-z\d])?\.)*[a-z\d](?:[\w-]{0,61}[a-z\d])?$/;
const defaultClientPort = 2379;

export function checkedUserName(name: string): string {
  if (userName.test(name)) return name;
  throw badArguments(
    `the user name ${quote(name)} must have 1 to 64 letters, digits or characters of _.@:+-, and begin with a letter or a digit`,
  );
}

/** Reads `NAME=HOST[:PORT][,HOST...]`. */
export function parseMember(argument: string): Address & { readonly name: string } {
  const [, name = "", first = "", rest] = /^([^=]*)=([^,]+)(?:,(.*))?$/s.exec(argument) ?? [];
  if (first === "")
    throw badArguments(`a member is written as NAME=ADDRESS, as in m1=10.0.0.1, and not as ${quote(argument)}`);
  if (!memberName.test(name)) {
    throw badArguments(
      `the member name ${quote(name)} must have 1 to 64 letters, digits or characters of _.-, and begin with a letter or a digit`,
    );
  }
  const [, host = first, port = defaultClientPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(first) ?? [];
  const clientPort = Number(port);
  if (clientPort < 1 || clientPort > 65534)
    throw badArguments(`the client port of ${name} must be from 1 to 65534, and not ${port}`);
  // The examples of etcd use 2380 for peers, and 12380, 22380 and so on for several members on one machine.
  if (clientPort % 10000 === defaultClientPort + 1) {
    throw badArguments(
      `${port} is a peer port, but an address takes the client port, and the peer port is the next one: write ${name}=${host}:${clientPort - 1}`,
    );
  }
  return { name, clientPort, hosts: [checkedHost(host), ...(rest?.split(",") ?? []).map(checkedHost)] };
}

/** Returns it in lower case, and an IPv6 address in its shortest form without brackets. */
function checkedHost(text: string): string {
  const bare = text.toLowerCase().replace(/^\[(.*:.*)\]$/, "$1");
  const isIpv6 = /^[\da-f.]*:[\da-f:.]+$/.test(bare);
  const url = `https://${isIpv6 ? `[${bare}]` : bare}`;
  const parsed = (isIpv6 || hostName.test(bare)) && URL.canParse(url) ? new URL(url).hostname : undefined;
  // URLs take 10.1 for 10.0.0.1, but certificates do not.
  const host = isIpv6 ? parsed?.slice(1, -1) : parsed === bare ? bare : undefined;
  if (host === undefined) throw badArguments(`${quote(text)} is neither an IP address nor a host name`);
  if (host === "0.0.0.0" || host === "::")
    throw badArguments(`no client can connect to ${text}: give the member's own address`);
  return host;
}

export function checkedInstallPath(path: string): string {
  if (path.startsWith("/") && !/['\p{Cc}]/u.test(path)) return path.replace(/\/+$/, "");
  throw badArguments(`the path ${quote(path)} must be absolute, and have no apostrophe or control character`);
}
