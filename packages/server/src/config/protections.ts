/**
 * Refuses a start in which a protection that the operator has asked for would not be in effect. Every other setting that is
 * misplaced or misspelt only causes a warning.
 */

import { editDistance } from "@etcd-ts/cli";
import type { Environment } from "./environment.js";
import type { FlagValues } from "./flag-values.js";
import { environmentName, type FlagName, flagNames, flagTable } from "./flags.js";
import { legacySettings } from "./legacy-flags.js";

/** A setting that the member does not read where it stands, or as it is spelt. */
export interface IgnoredSetting {
  /** How an error names it. */
  readonly source: string;
  /** The flags that it may stand for, in any spelling, the most likely first. */
  readonly names: readonly string[];
  readonly text: string;
}

type Side = "client" | "peer";

/** The settings by which each port checks the other end. The first two make it ask for a certificate. */
const certificateChecks = {
  client: ["client-cert-auth", "trusted-ca-file", "client-crl-file", "client-cert-allowed-hostname"],
  peer: [
    "peer-client-cert-auth",
    "peer-trusted-ca-file",
    "peer-crl-file",
    "peer-cert-allowed-cn",
    "peer-cert-allowed-hostname",
  ],
} as const;

const listeners = {
  client: ["listen-client-urls", "listen-client-http-urls", "listen-metrics-urls"],
  peer: ["listen-peer-urls"],
} as const;

/** Returns true if the protection has something to protect and is not in effect. `text` is the value that was asked for. */
type IsMissing = (values: FlagValues, text: string) => boolean;

const protections: ReadonlyMap<FlagName, IsMissing> = new Map<FlagName, IsMissing>([
  ...sideProtections("client"),
  ...sideProtections("peer"),
  ["cipher-suites", (values) => hasAnyTls(values) && !isOn(values, "cipher-suites") && !needsTls13(values)],
  ["tls-min-version", (values, text) => hasAnyTls(values) && text === "TLS1.3" && !needsTls13(values)],
  [
    "backup-recipient",
    (values) => (isOn(values, "backup-url") || isOn(values, "backup-dir")) && !isOn(values, "backup-recipient"),
  ],
  ["backup-url", (values, text) => /^(s3:|file:|\/)/.test(text) && !isOn(values, "backup-url")],
  // A number or a URL is another program's setting.
  ["data-dir", (values, text) => !/^\d+$|:\/\//.test(text) && !isOn(values, "data-dir") && !isOn(values, "memory")],
  ["join-token-file", (values) => isOn(values, "join") && !isOn(values, "join-token-file")],
  ["initial-root-password-file", (values) => !isOn(values, "initial-root-password-file")],
  ["audit-log", (values) => !isOn(values, "audit-log")],
]);

/** Names that people write, and that are too far from the flag's to count as a misspelling. */
const otherNames: ReadonlyMap<string, FlagName> = new Map([
  ["clientcertauthenabled", "client-cert-auth"],
  ["crlfile", "client-crl-file"],
  ["peercertauth", "peer-client-cert-auth"],
  ["peerallowedcn", "peer-cert-allowed-cn"],
  ["backuprecipientfile", "backup-recipient"],
  ["backuprecipientsfile", "backup-recipient"],
  ["auditlogfile", "audit-log"],
  ["auditlogpath", "audit-log"],
  ["initialrootpassword", "initial-root-password-file"],
]);

/** Names that a client may have for itself. They count only if the port has TLS and asks for no certificate. */
const ambiguousNames: ReadonlyMap<string, readonly [Side, FlagName]> = new Map([
  ["clientauth", ["client", "client-cert-auth"]],
  ["clienttrustedcafile", ["client", "trusted-ca-file"]],
  ["peerclientauth", ["peer", "peer-client-cert-auth"]],
]);

/** From this many letters on, a name may be two edits away from a flag's, and otherwise one. */
const longNameLength = 14;

/** Returns the error for the first protection that would not be in effect. */
export function protectionFault(
  values: FlagValues,
  ignored: readonly IgnoredSetting[],
  { fromFile, hasData }: { readonly fromFile: boolean; readonly hasData: () => boolean },
): string | undefined {
  for (const setting of ignored) {
    const { source, text } = setting;
    if (/^(|0|f|false|n|no|off)$/i.test(text)) continue;
    const flag = meantFlag(setting, values);
    if (flag === undefined || protections.get(flag)?.(values, text) !== true) continue;
    // The corrected setting would move this member away from its data.
    if (flag === "data-dir" && hasData()) continue;
    // Renamed, a variable that holds the password itself would be taken for a path, and logged.
    const verb = flag === "initial-root-password-file" ? "give the path of a file with the password in" : "name it";
    const remedy = fromFile ? `set ${placeInFile(flag)}` : `${verb} ${environmentName(flag)}`;
    const harm = flag === "data-dir" ? "keep its data in the working directory" : "run without that protection";
    return `${source} is ignored, so the member would ${harm}; ${remedy}, or remove it`;
  }
  return plainByDefault(values) ?? uncheckedCertificates(values, "client") ?? uncheckedCertificates(values, "peer");
}

/** The flag that an ignored setting stands for, judged by its name and its value. */
function meantFlag({ names, text }: IgnoredSetting, values: FlagValues): FlagName | undefined {
  if (isAgeRecipients(text)) return "backup-recipient";
  for (const name of names) {
    const [side, ambiguous] = ambiguousNames.get(lettersOf(name)) ?? [];
    if (side !== undefined && (!hasTls(values, side) || asksForCertificates(values, side))) return undefined;
    const flag = ambiguous ?? resembledFlag(name);
    if (flag === undefined) continue;
    // ETCD_CLIENT_CERT_PATH is two edits away from a switch, but its value shows that it is something else.
    const isMisspeltSwitch = flagTable[flag].kind === "bool" && lettersOf(name) !== lettersOf(flag);
    return isMisspeltSwitch && !/^(1|t|true|y|yes|on)$/i.test(text) ? undefined : flag;
  }
  return undefined;
}

/** Whether the text is a public key of age, or a list of them. */
function isAgeRecipients(text: string): boolean {
  return text.match(/[^\s,"[\]]+/g)?.every((item) => /^age1[a-z\d]{58,}$/.test(item)) ?? false;
}

/** The variables that a member does not read: with a configuration file all, and otherwise those that name no flag. */
export function ignoredVariables(
  environment: Environment,
  { fromFile }: { readonly fromFile: boolean },
): IgnoredSetting[] {
  const read = new Set(fromFile ? [] : flagNames.map(environmentName));
  return Object.entries(environment)
    .filter(([name]) => /^etcd_/i.test(name) && !read.has(name))
    .map(([name, text = ""]) => ({
      source: `the variable ${name}${fromFile ? " beside --config-file" : ""}`,
      names: [name.slice("etcd_".length)],
      text,
    }));
}

/** The flags on a command line that names a configuration file. */
export function ignoredFlags(commandLine: FlagValues): IgnoredSetting[] {
  return Array.from(protections.keys(), (flag) => ({
    source: `--${flag} beside --config-file`,
    names: [flag],
    text: commandLine.textOf(flag) ?? "",
  }));
}

/** The keys of a configuration file that set no flag. A key's section tells which port is meant. */
export function ignoredKeys(file: FlagValues): IgnoredSetting[] {
  return Array.from(file.unknownKeys, ([path, text]) => {
    const key = path.slice(path.lastIndexOf(".") + 1).replace(/^etcd_/, "");
    const side = /(^|\.)peer.*\./.test(path) ? "peer" : "client";
    const name = key === "ca-file" ? "trusted-ca-file" : key;
    const qualified = [`${side}-${name}`, `${side}-cert-${name}`];
    const names = side === "peer" ? [...qualified, name] : [name, ...qualified, path];
    return { source: `the key ${path} in the configuration file`, names, text };
  });
}

function sideProtections(side: Side): (readonly [FlagName, IsMissing])[] {
  const [certAuth, ...others] = certificateChecks[side];
  const isPlainByChoice = (values: FlagValues): boolean => values.isSet(listeners[side][0]) && !hasTls(values, side);
  return [
    [certAuth, (values) => !isPlainByChoice(values) && !asksForCertificates(values, side)],
    ...others.map((flag) => [flag, (values: FlagValues) => !isPlainByChoice(values) && !isOn(values, flag)] as const),
  ];
}

/** Finds a check of clients on a member that would listen on the default URL, which has no TLS. */
function plainByDefault(values: FlagValues): string | undefined {
  const check = certificateChecks.client.find((flag) => isOn(values, flag));
  if (check === undefined || values.isSet("listen-client-urls")) return undefined;
  return `--${check} has no effect on the default client URL, ${flagTable["listen-client-urls"].default}; set --listen-client-urls and --advertise-client-urls to https URLs, or remove --${check}`;
}

/** Finds a check that is set in the right place, on a TLS port that would not ask for a certificate. */
function uncheckedCertificates(values: FlagValues, side: Side): string | undefined {
  const check = certificateChecks[side].find((flag) => isOn(values, flag));
  if (check === undefined || !hasTls(values, side)) return undefined;
  const prefix = side === "peer" ? "peer-" : "";
  if (isOn(values, `${prefix}auto-tls`) && !isOn(values, `${prefix}cert-file`)) {
    return `--${check} has no effect with --${prefix}auto-tls, which checks no certificates; set --${prefix}cert-file and --${prefix}key-file ("etcdutl cert init" makes them), or remove --${check}`;
  }
  if (asksForCertificates(values, side)) return undefined;
  return `--${check} does not check incoming connections while no certificate is asked for; set --${prefix}client-cert-auth and --${prefix}trusted-ca-file, or remove --${check}`;
}

function asksForCertificates(values: FlagValues, side: Side): boolean {
  const [certAuth, trustedCa] = certificateChecks[side];
  return isOn(values, certAuth) || isOn(values, trustedCa);
}

function hasTls(values: FlagValues, side: Side): boolean {
  return listeners[side].some((flag) =>
    values.get(flag).some(({ scheme }) => scheme === "https" || scheme === "unixs"),
  );
}

function hasAnyTls(values: FlagValues): boolean {
  return hasTls(values, "client") || hasTls(values, "peer");
}

function needsTls13(values: FlagValues): boolean {
  return values.get("tls-min-version") === "TLS1.3";
}

function isOn(values: FlagValues, flag: FlagName): boolean {
  const value = values.get(flag);
  return Array.isArray(value) ? value.length > 0 : Boolean(value);
}

/** The flag whose name is nearest, if it is near and no other is as near: `PEER_CRT_FILE` may mean a CRL or a certificate. */
function resembledFlag(name: string): FlagName | undefined {
  const letters = lettersOf(name);
  const editsMax = letters.length < longNameLength ? 1 : 2;
  const [nearest, next] = [...flagNames, ...legacySettings.keys()]
    .filter((flag) => Math.abs(lettersOf(flag).length - letters.length) <= editsMax)
    .map((flag) => ({ flag, edits: editsBetween(letters, lettersOf(flag)) }))
    .filter(({ edits }) => edits <= editsMax)
    .sort((a, b) => a.edits - b.edits);
  if (nearest === undefined || nearest.edits === next?.edits) return otherNames.get(letters);
  return flagNames.find((flag) => flag === nearest.flag);
}

/** Two swapped letters count as one edit. */
function editsBetween(one: string, other: string): number {
  const edits = editDistance(one, other);
  return edits === 2 && [...one].sort().join() === [...other].sort().join() ? 1 : edits;
}

function lettersOf(name: string): string {
  return name.toLowerCase().replace(/[^a-z\d]/g, "");
}

function placeInFile(flag: FlagName): string {
  const [first, second] = flagTable[flag].file.split(".");
  return second === undefined ? `${first} at the top level of the file` : `${second} in the file's section ${first}`;
}
