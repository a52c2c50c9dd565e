/** What a new member is added with and started with. */

import type { Member } from "@etcd-ts/api/etcdserverpb";
import type { FlagValues } from "@etcd-ts/cli";
import { badArguments, ExitCode, ExitError, quote } from "@etcd-ts/cli";

/** The text of `--peer-urls`. */
export function givenUrls(flags: FlagValues): string {
  const urls = flags.string("peer-urls");
  if (urls === "") throw badArguments("member peer urls not provided");
  return urls;
}

/** Source: etcd client/pkg/types/urls.go, by its errors. */
export function peerUrls(given: string): readonly string[] {
  const urls = given.split(",").map((url) => url.trim());
  const refuse = (why: string, url: string): ExitError => new ExitError(ExitCode.error, `${why}: ${url}`);
  for (const url of urls) {
    const [, scheme = "", address = ""] = /^([a-z][a-z0-9+.-]*):(?:\/\/)?(.*)$/i.exec(url) ?? [];
    if (!/^(https?|unixs?)$/.test(scheme)) throw refuse("URL scheme must be http, https, unix, or unixs", url);
    if (!scheme.startsWith("http")) continue;
    const [, host = "", path = ""] = /^([^/]*)(.*)$/.exec(address) ?? [];
    if (!/^(\[[^\]]*\]|[^:]*):[^:]*$/.test(host)) throw refuse('URL address does not have the form "host:port"', url);
    if (path !== "") throw refuse("URL must not contain a path", url);
  }
  return urls;
}

/** The new member, as the others know it, and the name it will have. */
export interface NewMember {
  readonly id: bigint;
  readonly name: string;
  /** As they were given. */
  readonly peerUrls: string;
}

/** The variables that a new member has to be started with, a line for each. */
export function startVariables(members: readonly Member[], { id, name, peerUrls: given }: NewMember): string {
  const initial = members.flatMap((member) => {
    const shown = member.id === id ? name : member.name;
    return member.peerUrls.map((url) => `${shown}=${url}`);
  });
  return [
    `ETCD_NAME=${quote(name)}\n`,
    `ETCD_INITIAL_CLUSTER=${quote(initial.join(","))}\n`,
    `ETCD_INITIAL_ADVERTISE_PEER_URLS=${quote(given)}\n`,
    'ETCD_INITIAL_CLUSTER_STATE="existing"\n',
  ].join("");
}
