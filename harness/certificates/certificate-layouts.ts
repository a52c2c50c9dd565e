/**
 * Layouts of authorities and certificates as they occur in deployments, with the verdict of Go's crypto/x509 on each.
 * Every layout has its own names, so the CA files of all of them can be joined into one.
 */

import { generateKeyPairSync, type KeyObject, randomBytes, sign } from "node:crypto";
import { der, derInteger, derName, derObjectId, derTag, derTime } from "./der.js";

export interface Layout {
  readonly name: string;
  /** PEM: the CA file, the certificate file with the leaf first, and the leaf's key. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** How Go's error begins, behind "x509: ", when the leaf is a client's; undefined when it is accepted. */
  readonly asClient: string | undefined;
  /** The same when it is the certificate of a server that is dialled as `localhost`. */
  readonly asServer: string | undefined;
}

interface Issued {
  readonly name: string;
  readonly pem: string;
  readonly keys: { readonly publicKey: KeyObject; readonly privateKey: KeyObject };
}

interface Request {
  readonly issuer?: Issued;
  readonly name?: string;
  readonly keys?: Issued["keys"];
  /** Days from now. */
  readonly validity?: readonly [number, number];
  /** Without any it has version 1. */
  readonly extensions: readonly Uint8Array[];
  readonly serial?: Uint8Array;
  readonly hash?: keyof typeof ecdsaIds;
}

const ecdsaIds = { sha1: "1.2.840.10045.4.1", sha224: "1.2.840.10045.4.3.1", sha256: "1.2.840.10045.4.3.2" } as const;
const sequence = (...parts: readonly Uint8Array[]): Uint8Array => der(derTag.sequence, ...parts);
const yes = der(derTag.boolean, Uint8Array.of(0xff));
const extension = (id: string, value: Uint8Array, ...critical: Uint8Array[]): Uint8Array =>
  sequence(derObjectId(id), ...critical, der(derTag.octetString, value));
const isCa = (...pathLength: number[]): Uint8Array =>
  extension("2.5.29.19", sequence(yes, ...pathLength.map((length) => derInteger(Uint8Array.of(length)))), yes);
const notCa = extension("2.5.29.19", sequence(), yes);
const usage = (bits: number): Uint8Array => extension("2.5.29.15", der(derTag.bitString, Uint8Array.of(0, bits)), yes);
const [signing, enciphering, signingCertificates] = [usage(0x80), usage(0x20), usage(0x06)];
const roleIds = {
  server: "1.3.6.1.5.5.7.3.1",
  client: "1.3.6.1.5.5.7.3.2",
  mail: "1.3.6.1.5.5.7.3.4",
  any: "2.5.29.37.0",
};
const roles = (...names: (keyof typeof roleIds)[]): Uint8Array =>
  extension("2.5.29.37", sequence(...names.map((name) => derObjectId(roleIds[name]))));
const dns = (name: string): Uint8Array => der(0x82, Buffer.from(name));
const uri = (text: string): Uint8Array => der(0x86, Buffer.from(text));
const ip = (...bytes: number[]): Uint8Array => der(0x87, Uint8Array.from(bytes));
const names = (...all: Uint8Array[]): Uint8Array => extension("2.5.29.17", sequence(...all));
const constraints = (tag: number, bases: Uint8Array[]): Uint8Array =>
  extension("2.5.29.30", sequence(der(tag, ...bases.map((base) => sequence(base)))), yes);
const permits = (...bases: Uint8Array[]): Uint8Array => constraints(0xa0, bases);
const excludes = (...bases: Uint8Array[]): Uint8Array => constraints(0xa1, bases);
const local = names(dns("localhost"), ip(127, 0, 0, 1));
const past = [-20, -10] as const;

let count = 0;

function issue({
  issuer,
  name = `n${++count}`,
  validity = [-1, 30],
  extensions,
  hash = "sha256",
  ...rest
}: Request): Issued {
  const keys = rest.keys ?? generateKeyPairSync("ec", { namedCurve: "P-256" });
  const signer = issuer?.keys.privateKey ?? keys.privateKey;
  const isEdwards = signer.asymmetricKeyType === "ed25519";
  const algorithm =
    signer.asymmetricKeyType === "rsa"
      ? sequence(derObjectId("1.2.840.113549.1.1.11"), der(derTag.null))
      : sequence(derObjectId(isEdwards ? "1.3.101.112" : ecdsaIds[hash]));
  const body = sequence(
    ...(extensions.length > 0 ? [der(0xa0, derInteger(Uint8Array.of(2)))] : []),
    derInteger(rest.serial ?? randomBytes(8)),
    algorithm,
    derName({ commonName: issuer?.name ?? name }),
    sequence(...validity.map((days) => derTime(Date.now() + days * 86_400_000))),
    derName({ commonName: name }),
    keys.publicKey.export({ type: "spki", format: "der" }),
    ...(extensions.length > 0 ? [der(0xa3, sequence(...extensions))] : []),
  );
  const signature = der(derTag.bitString, Uint8Array.of(0), sign(isEdwards ? null : hash, body, signer));
  const base64 = Buffer.from(sequence(body, algorithm, signature)).toString("base64");
  const lines = base64.replace(/.{64}(?=.)/g, "$&\n");
  return { name, keys, pem: `-----BEGIN CERTIFICATE-----\n${lines}\n-----END CERTIFICATE-----\n` };
}

const authority = (request: Partial<Request> = {}): Issued =>
  issue({ extensions: [isCa(), signingCertificates], ...request });
const leaf = (issuer: Issued, request: Partial<Request> = {}): Issued =>
  issue({ issuer, extensions: [notCa, signing, roles("server", "client"), local], ...request });

const unknown = "certificate signed by unknown authority";
const expired = "certificate has expired or is not yet valid";
const incompatible = "certificate specifies an incompatible key usage";
const constrained = "a root or intermediate certificate is not authorized to sign for this name";

type Verdict = string | { readonly asClient?: string; readonly asServer?: string };

/** New keys and certificates at each call. */
export function certificateLayouts(): readonly Layout[] {
  return [
    ...chainLayouts(),
    ...rotationLayouts(),
    ...fieldLayouts(),
    ...craftedLayouts(),
    ...strictLayouts(),
    ...policyLayouts(),
  ];
}

function layout(name: string, trusted: Issued[], chain: [Issued, ...Issued[]], verdict: Verdict = {}): Layout {
  const { asClient, asServer } = typeof verdict === "string" ? { asClient: verdict, asServer: verdict } : verdict;
  const join = (all: Issued[]): string => all.map(({ pem }) => pem).join("");
  const key = chain[0].keys.privateKey.export({ type: "pkcs8", format: "pem" }).toString();
  return { name, ca: join(trusted), cert: join(chain), key, asClient, asServer };
}

/** A leaf under a trusted root. */
function direct(name: string, root: Partial<Request>, own: Partial<Request>, verdict?: Verdict): Layout {
  const issuer = authority(root);
  return layout(name, [issuer], [leaf(issuer, own)], verdict);
}

/** A leaf under an intermediate, which is the only certificate in the CA file. */
function anchored(name: string, middle: Partial<Request>, own: Partial<Request>, verdict?: Verdict): Layout {
  return direct(`intermediate as anchor: ${name}`, { issuer: authority(), ...middle }, own, verdict);
}

/** The root `r` signs `a`, which signs `b`, which signs the leaf. `trusted` and `presented` list their letters. */
function three(name: string, trusted: string, presented: string, verdict?: Verdict): Layout {
  const r = authority();
  const a = authority({ issuer: r });
  const b = authority({ issuer: a });
  const pick = (letters: string): Issued[] => [...letters].map((letter) => ({ r, a, b })[letter as "r" | "a" | "b"]);
  return layout(name, pick(trusted), [leaf(b), ...pick(presented)], verdict);
}

function* chainLayouts(): Iterable<Layout> {
  yield direct("a root and its leaf", {}, {});
  yield layout("a leaf of another root", [authority()], [leaf(authority())], unknown);
  yield three("the root is trusted, the intermediates are presented", "r", "ba");
  yield three("the root is presented too", "r", "bar");
  yield three("the intermediates are presented in the wrong order", "r", "ab");
  yield three("the whole chain is presented from the root down", "r", "rab");
  yield three("an intermediate is missing", "r", "b", unknown);
  yield three("the whole chain is in the CA file", "rab", "");
  yield three("only the issuing intermediate is trusted", "b", "");
  yield three("only the issuing intermediate is trusted, and all is presented", "b", "bar");
  yield three("only the upper intermediate is trusted", "a", "b");
  yield three("only the upper intermediate is trusted, and the lower is missing", "a", "", unknown);
  yield three("a presented root is not trusted for that", "", "bar", unknown);
  {
    const root = authority();
    const [trusted, sibling] = [authority({ issuer: root }), authority({ issuer: root })];
    yield layout("a sibling of the trusted intermediate", [trusted], [leaf(sibling), sibling, root], unknown);
    const pinned = leaf(root);
    yield layout("the leaf itself is in the CA file", [pinned], [pinned]);
    yield layout("a leaf signed by a trusted leaf", [pinned], [leaf(pinned)], unknown);
    const genuine = leaf(trusted);
    yield layout("a leaf signed by a presented leaf", [trusted], [leaf(genuine), genuine], unknown);
    const forger = authority({ name: trusted.name });
    yield layout("an issuer with the trusted name and another key", [trusted], [leaf(forger), forger], unknown);
  }
  {
    const own = issue({ extensions: [notCa, signing, local] });
    yield layout("a self-signed leaf in the CA file", [own], [own]);
    yield layout("a self-signed leaf elsewhere", [authority()], [issue({ extensions: [local] })], unknown);
  }
}

function* rotationLayouts(): Iterable<Layout> {
  {
    const old = authority();
    const renewed = authority({ name: old.name });
    yield layout("two roots of one name, signed by the first", [old, renewed], [leaf(old)]);
    yield layout("two roots of one name, signed by the second", [old, renewed], [leaf(renewed)]);
    const lapsed = authority({ validity: past });
    yield layout(
      "an expired root before its renewal",
      [lapsed, authority({ name: lapsed.name, keys: lapsed.keys })],
      [leaf(lapsed)],
    );
    const [first, second] = [authority(), authority()];
    const cross = authority({ issuer: first, name: second.name, keys: second.keys });
    yield layout("a new root cross-signed by the trusted one", [first], [leaf(second), cross]);
    const twin = authority();
    yield layout("a leaf with the subject of its root", [twin], [leaf(twin, { name: twin.name })]);
  }
  {
    const root = authority({ validity: past });
    const middle = authority({ issuer: root });
    yield layout("a valid intermediate beside its expired root", [root, middle], [leaf(middle)]);
    const short = authority({ extensions: [isCa(0)] });
    const below = authority({ issuer: short });
    yield layout(
      "a path longer than the root allows",
      [short],
      [leaf(below), below],
      "too many intermediates for path length constraint",
    );
    const top = authority();
    const lapsed = authority({ issuer: top, validity: past });
    yield layout("an expired intermediate", [top], [leaf(lapsed), lapsed], expired);
    const renewed = authority({ issuer: top, name: lapsed.name, keys: lapsed.keys });
    yield layout("an expired intermediate before its renewal", [top], [leaf(lapsed), lapsed, renewed]);
    const ancient = authority({ issuer: top, extensions: [] });
    yield layout(
      "a version 1 intermediate",
      [top],
      [leaf(ancient), ancient],
      "certificate is not authorized to sign other certificates",
    );
  }
}

function* fieldLayouts(): Iterable<Layout> {
  yield direct("an expired leaf", {}, { validity: past }, expired);
  yield direct("a leaf that is not valid yet", {}, { validity: [1, 2] }, expired);
  yield direct("an expired root", { validity: past }, {}, expired);
  yield direct("a version 1 root", { extensions: [] }, {});
  yield direct("a root that may not sign certificates", { extensions: [isCa(), signing] }, {}, unknown);
  yield direct("a leaf without usages", {}, { extensions: [local] });
  yield direct("a leaf for servers", {}, { extensions: [roles("server"), local] }, { asClient: incompatible });
  yield direct("a leaf for clients", {}, { extensions: [roles("client"), local] }, { asServer: incompatible });
  yield direct("a leaf for mail", {}, { extensions: [roles("mail"), local] }, incompatible);
  yield direct("a leaf for any purpose", {}, { extensions: [roles("any"), local] });
  yield direct("a leaf for key encipherment only", {}, { extensions: [enciphering, local] });
  yield direct("a leaf with an authority's key usage", {}, { extensions: [isCa(), signingCertificates, local] });
  const netscapeServer = extension("2.16.840.1.113730.1.1", der(derTag.bitString, Uint8Array.of(6, 0x40)));
  yield direct("a leaf with the Netscape type of a server", {}, { extensions: [netscapeServer, local] });
  const strange = extension("1.2.3.4", der(derTag.null), yes);
  yield direct("an unknown critical extension", {}, { extensions: [strange, local] }, "unhandled critical extension");
  yield direct("a SHA-1 signature", {}, { hash: "sha1" }, unknown);
  yield direct("Ed25519", { keys: generateKeyPairSync("ed25519") }, { keys: generateKeyPairSync("ed25519") });
  const legacy = "certificate relies on legacy Common Name field";
  yield direct("the host only in the common name", {}, { name: "localhost", extensions: [] }, { asServer: legacy });
  const other = "certificate is valid for other.example, not localhost";
  yield direct("another host", {}, { extensions: [names(dns("other.example"))] }, { asServer: other });
  const nameless = "certificate is not valid for any names, but wanted to match localhost";
  yield direct("an address but no name", {}, { extensions: [names(ip(127, 0, 0, 1))] }, { asServer: nameless });
  yield direct("a name in upper case", {}, { extensions: [names(dns("LOCALHOST"))] });
  yield anchored("RSA", { keys: generateKeyPairSync("rsa", { modulusLength: 2048 }) }, {});
  yield anchored("expired", { validity: past }, {}, expired);
  yield anchored("with an expired leaf", {}, { validity: past }, expired);
  yield anchored("with a SHA-1 signature", {}, { hash: "sha1" }, unknown);
  yield anchored("for servers", { extensions: [isCa(), roles("server")] }, {}, { asClient: incompatible });
  const loopback = ip(127, 0, 0, 0, 255, 0, 0, 0);
  yield anchored("names permitted", { extensions: [isCa(), permits(dns("localhost"), loopback)] }, {});
  yield anchored("name not permitted", { extensions: [isCa(), permits(dns("host"))] }, {}, constrained);
  yield anchored("address excluded", { extensions: [isCa(), excludes(loopback)] }, {}, constrained);
  const spiffe = (domain: string): Partial<Request> => ({
    extensions: [names(dns("localhost"), uri(`spiffe://${domain}/etcd`))],
  });
  yield anchored("URI permitted", { extensions: [isCa(), permits(uri("a.example"))] }, spiffe("a.example"));
  yield anchored(
    "URI not permitted",
    { extensions: [isCa(), permits(uri("a.example"))] },
    spiffe("b.example"),
    constrained,
  );
}

function* craftedLayouts(): Iterable<Layout> {
  {
    const root = authority();
    const embedded = extension("1.2.3.4", Buffer.from(`\n${leaf(root).pem}`));
    const forged = issue({ name: "root", extensions: [embedded, local] });
    yield layout("a self-signed leaf that contains a trusted one as PEM text", [root], [forged], unknown);
  }
  const under = (name: string, middle: Partial<Request>, verdict?: Verdict): Layout => {
    const top = authority({ issuer: authority() });
    const issuer = authority({ issuer: top, ...middle });
    return layout(`below an intermediate anchor: ${name}`, [top], [leaf(issuer), issuer], verdict);
  };
  const zero = derInteger(Uint8Array.of(0));
  yield under("any policy is inhibited", { extensions: [isCa(), extension("2.5.29.54", zero, yes)] });
  const noMapping = extension("2.5.29.36", sequence(der(0x81, Uint8Array.of(0))), yes);
  yield under("policy mapping is inhibited", { extensions: [isCa(), noMapping] });
  const directory = (name: string): Uint8Array =>
    extension("2.5.29.30", sequence(der(0xa0, sequence(der(0xa4, derName({ commonName: name }))))));
  yield anchored("subject permitted", { extensions: [isCa(), directory("permitted")] }, { name: "permitted" });
}

/** OpenSSL accepts these. */
function* strictLayouts(): Iterable<Layout> {
  yield direct("a root without basic constraints", { extensions: [signingCertificates] }, {}, unknown);
  const netscapeType = extension("2.16.840.1.113730.1.1", der(derTag.bitString, Uint8Array.of(6, 0xc0)), yes);
  yield direct("a critical Netscape type", {}, { extensions: [netscapeType, local] }, "unhandled critical extension");
  const excluding = (name: string, excluded: Uint8Array, own: Uint8Array): Layout =>
    direct(
      name,
      { extensions: [isCa(), excludes(excluded)] },
      { extensions: [names(dns("localhost"), own)] },
      constrained,
    );
  yield excluding("a wildcard for an excluded name", dns("db.a.example"), dns("*.a.example"));
  yield excluding("an excluded name with a final dot", dns("a.example"), dns("a.example."));
  yield excluding("a URI below an excluded domain", uri("a.example"), uri("spiffe://b.a.example/etcd"));
  yield excluding("a URI without a host, under constraints", dns("a.example"), uri("urn:a:b"));
}

function* policyLayouts(): Iterable<Layout> {
  const [first, second, any] = ["1.2.3.1", "1.2.3.2", "2.5.29.32.0"];
  const policy = (id: string): Uint8Array => extension("2.5.29.32", sequence(sequence(derObjectId(id))));
  const required = (after: number): Uint8Array =>
    extension("2.5.29.36", sequence(der(0x80, Uint8Array.of(after))), yes);
  const mapping = extension("2.5.29.33", sequence(sequence(derObjectId(first), derObjectId(second))));
  const noAny = extension("2.5.29.54", derInteger(Uint8Array.of(0)));
  const invalid = "no valid chains built";
  const chain = (name: string, middle: Uint8Array[], own: Uint8Array[], verdict?: Verdict): Layout => {
    const root = authority();
    const issuer = authority({ issuer: root, extensions: [isCa(), ...middle] });
    return layout(`policies: ${name}`, [root], [leaf(issuer, { extensions: [local, ...own] }), issuer], verdict);
  };
  yield chain("the required one", [required(0), policy(first)], [policy(first)]);
  yield chain("another than the required one", [required(0), policy(first)], [policy(second)], invalid);
  yield chain("none, required from the leaf on", [required(1), policy(first)], [], invalid);
  yield chain("none, required below the leaf", [required(2), policy(first)], []);
  yield chain("mapped", [required(0), policy(first), mapping], [policy(second)]);
  yield chain("mapped away", [required(0), policy(first), mapping], [policy(first)], invalid);
  yield chain("any", [required(0), policy(first)], [policy(any)]);
  yield chain("any, inhibited", [required(0), policy(first), noAny], [policy(any)], invalid);
}

/** Layouts that our programs refuse as a server's, with another reason than Go or where Go is more lenient. */
export function refusedLayouts(): readonly Layout[] {
  const mail = roles("mail");
  const issuer = (keys: Issued["keys"]): Partial<Request> => ({ keys });
  const subtree = sequence(der(0xa4, derName({ commonName: "permitted" })));
  const explicitPolicy = extension("2.5.29.36", sequence(der(0x80, Uint8Array.of(0))));
  const negativeLength = extension("2.5.29.19", sequence(yes, der(0x02, Uint8Array.of(0xff))), yes);
  return [
    anchored("a repeated extension", {}, { extensions: [mail, mail, local] }),
    anchored("malformed extended key usages", {}, { extensions: [extension("2.5.29.37", der(derTag.null)), local] }),
    direct("an address of three bytes", {}, { extensions: [names(dns("localhost"), ip(1, 2, 3))] }),
    direct("a SHA-224 signature", {}, { hash: "sha224" }),
    direct("a name with a final dot", {}, { extensions: [names(dns("localhost."))] }),
    direct("a root on a weak curve", issuer(generateKeyPairSync("ec", { namedCurve: "prime192v1" })), {}),
    anchored("a negative path length", { extensions: [negativeLength] }, {}),
    anchored("a weak curve", issuer(generateKeyPairSync("ec", { namedCurve: "prime192v1" })), {}),
    anchored(
      "an RSA exponent above 31 bits",
      issuer(generateKeyPairSync("rsa", { modulusLength: 1024, publicExponent: 2 ** 32 - 1 })),
      {},
    ),
    anchored(
      "subject not permitted",
      { extensions: [isCa(), extension("2.5.29.30", sequence(der(0xa0, subtree)))] },
      {},
    ),
    anchored("an explicit policy is required", {}, { extensions: [explicitPolicy, local] }),
    anchored(
      "address excluded, and written as IPv6",
      { extensions: [isCa(), excludes(ip(127, 0, 0, 0, 255, 0, 0, 0))] },
      { extensions: [names(dns("localhost"), ip(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 127, 0, 0, 1))] },
    ),
  ];
}

/** A root and an intermediate in the CA file, which both number their certificates from 0x1000, as OpenSSL's guides do. */
export function numberedLayouts(): Readonly<Record<"first" | "second" | "secondWithChain", Layout>> {
  const numbered = (low: number): Partial<Request> => ({ serial: Uint8Array.of(0x10, low) });
  const root = authority();
  const middle = authority({ issuer: root, ...numbered(0) });
  const second = leaf(middle, numbered(1));
  return {
    first: layout("the first client", [root, middle], [leaf(middle, numbered(0))]),
    second: layout("the second client", [root, middle], [second]),
    secondWithChain: layout("the second client with its intermediate", [root, middle], [second, middle]),
  };
}

/** A leaf that has `host` only as its common name, under a root that may sign for names in `domain`. */
export function commonNameLayout(host: string, domain: string): Layout {
  return direct(host, { extensions: [isCa(), permits(dns(domain))] }, { name: host, extensions: [notCa] });
}

/** A root and a leaf with RSA keys of these sizes. */
export function rsaLayout(bits: { readonly authority: number; readonly leaf: number }): Layout {
  const keys = (modulusLength: number): Issued["keys"] => generateKeyPairSync("rsa", { modulusLength });
  return direct("RSA keys", { keys: keys(bits.authority) }, { keys: keys(bits.leaf) });
}
