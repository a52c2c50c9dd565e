/** The flags of automatic membership: the defaults that `--join` brings, and what it cannot be combined with. */

import { type MemberUrl, parseUrl } from "@etcd-ts/store";
import { FlagValues } from "./flag-values.js";
import type { FlagName } from "./flags.js";
import { InvalidConfig } from "./invalid-config.js";
import type { HostFacts, JoinConfig, JoinTarget } from "./member-config.js";

export const clusterSizeMax = 9;

const otherBootstrapFlags = [
  "initial-cluster",
  "initial-cluster-state",
  "discovery-srv",
  "discovery-endpoints",
] as const;
const dependentFlags = [
  "cluster-size",
  "cluster-size-file",
  "join-token-file",
  "join-stable-time",
  "join-dead-time",
] as const;

/** Sets the name and the URLs that are not given, so that all members can start with the same command. */
export function applyJoinDefaults(values: FlagValues, host: HostFacts): void {
  const join = values.get("join");
  if (join === "") return;
  const setDefault = (flag: FlagName, text: string): void => {
    const error = values.isSet(flag) ? undefined : values.setText(flag, text);
    if (error !== undefined) throw new InvalidConfig(`--join gives no valid default for --${flag}: ${error}`);
  };
  const [hostName = ""] = host.hostName?.split(".") ?? [];
  if (hostName !== "") setDefault("name", hostName);
  if (!isDomain(join)) return;
  const advertised = ({ scheme, port }: MemberUrl): string => `${scheme}://${values.get("name")}.${join}:${port}`;
  setDefault("listen-peer-urls", `${values.get("peer-cert-file") === "" ? "http" : "https"}://0.0.0.0:2380`);
  const [peer] = values.get("listen-peer-urls");
  if (peer !== undefined) setDefault("initial-advertise-peer-urls", advertised(peer));
  const [client] = values.isSet("listen-client-urls") ? values.get("listen-client-urls") : [];
  if (client !== undefined) setDefault("advertise-client-urls", advertised(client));
}

/** Returns undefined without `--join`. Throws `InvalidConfig`. */
export function buildJoin(values: FlagValues, peerUrls: readonly MemberUrl[]): JoinConfig | undefined {
  if (values.get("join") === "") {
    const stray = dependentFlags.find((flag) => isChanged(values, flag));
    if (stray !== undefined) throw new InvalidConfig(`--${stray} needs --join`);
    return undefined;
  }
  const conflict = otherBootstrapFlags.find((flag) => isChanged(values, flag));
  if (conflict !== undefined) throw new InvalidConfig(`--join cannot be combined with --${conflict}`);
  if (values.get("memory")) throw new InvalidConfig("--join cannot be combined with --memory");
  if (values.get("replica")) {
    throw new InvalidConfig(
      "--join cannot be combined with --replica: add a replica with `etcdctl member add --learner`, and start it " +
        "with the --initial-cluster that this prints",
    );
  }
  if (values.get("max-learners") < 1) throw new InvalidConfig("--join needs --max-learners of at least 1");
  if (/[,=]/.test(values.get("name"))) throw new InvalidConfig('--join needs a --name without "," and "="');
  const target = buildTarget(values, peerUrls);
  checkAuthentication(values, target, peerUrls);
  const [stableMs, deadMs] = [values.get("join-stable-time"), values.get("join-dead-time")];
  if (stableMs <= 0) throw new InvalidConfig("--join-stable-time must be >0");
  if (deadMs < stableMs) throw new InvalidConfig("--join-dead-time must be at least --join-stable-time");
  return { target, size: buildSize(values), tokenFile: values.get("join-token-file"), stableMs, deadMs };
}

/** The sample configuration file sets every flag to its default. */
function isChanged(values: FlagValues, flag: FlagName): boolean {
  return String(values.get(flag)) !== String(new FlagValues().get(flag));
}

function isDomain(text: string): boolean {
  return /^[a-z0-9_-]+(\.[a-z0-9_-]+)*\.?$/i.test(text);
}

function buildTarget(values: FlagValues, peerUrls: readonly MemberUrl[]): JoinTarget {
  const join = values.get("join");
  if (!isDomain(join)) return { kind: "urls", urls: parseFounders(join) };
  const name = values.get("name");
  const prefix = /^(.+)-(?:0|[1-9]\d*)$/.exec(name)?.[1];
  if (prefix === undefined) {
    throw new InvalidConfig(
      `--join with a domain needs a --name that ends in an ordinal, such as "etcd-0" (got ${JSON.stringify(name)})`,
    );
  }
  const own = peerUrls.find(({ host }) => host === `${name}.${join}`);
  if (own === undefined) {
    throw new InvalidConfig(`--join=${join} needs the host ${name}.${join} in --initial-advertise-peer-urls`);
  }
  return { kind: "domain", domain: join, prefix, scheme: own.scheme, port: own.port };
}

function parseFounders(text: string): readonly string[] {
  const urls = text.split(",").map((part) => {
    const parsed = parseUrl(part);
    if (parsed.kind === "valid") return parsed.url.text;
    throw new InvalidConfig(`--join must be a domain or the peer URLs of the founders: ${parsed.message}`);
  });
  if (new Set(urls).size < urls.length) throw new InvalidConfig("--join lists a URL twice");
  if (urls.length > clusterSizeMax) throw new InvalidConfig(`--join lists more than ${clusterSizeMax} founders`);
  return urls.sort();
}

function buildSize(values: FlagValues): JoinConfig["size"] {
  const [count, path] = [values.get("cluster-size"), values.get("cluster-size-file")];
  if ((count !== 0) === (path !== "")) {
    throw new InvalidConfig("--join needs either --cluster-size or --cluster-size-file");
  }
  if (path !== "") return { kind: "file", path };
  if (count > clusterSizeMax) {
    throw new InvalidConfig(`--cluster-size must be from 1 to ${clusterSizeMax}`);
  }
  return { kind: "fixed", count };
}

/** Without a token, every connection between members must prove both ends with a certificate. */
function checkAuthentication(values: FlagValues, target: JoinTarget, peerUrls: readonly MemberUrl[]): void {
  if (values.get("join-token-file") !== "") return;
  const urls = [...values.get("listen-peer-urls"), ...peerUrls].map(({ text }) => text);
  const isOverTls = [...urls, ...(target.kind === "urls" ? target.urls : [])].every((url) => url.startsWith("https:"));
  const checksPeers = values.get("peer-client-cert-auth") && values.get("peer-trusted-ca-file") !== "";
  if (isOverTls && checksPeers && !values.get("peer-auto-tls")) return;
  throw new InvalidConfig(
    "--join needs --join-token-file, or https peer URLs with --peer-client-cert-auth and --peer-trusted-ca-file",
  );
}
