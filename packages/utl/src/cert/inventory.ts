/**
 * What `etcdutl cert` knows of a cluster. It is stored as `ca/inventory.json`, and all files in the folders of members and
 * users follow from it, except for their own certificates and keys.
 */

/** Any certificate of the peer CA can act as a member, so clients have another CA. */
export const sides = ["client", "peer"] as const;
export type Side = (typeof sides)[number];

export interface Address {
  /** The first is advertised. All are named in the certificates. */
  readonly hosts: readonly [string, ...string[]];
  /** The peer port is the next one. */
  readonly clientPort: number;
}

export interface MemberEntry extends Address {
  readonly kind: "member";
  readonly name: string;
  readonly validityMs: number;
  readonly isFounder: boolean;
}

export interface UserEntry {
  readonly kind: "user";
  readonly name: string;
  readonly validityMs: number;
  readonly hasCommonName: boolean;
}

/** Whoever has a folder. */
export type Holder = MemberEntry | UserEntry;

/** Every certificate is recorded, so that it can be revoked after its file was replaced. */
export interface CertificateRecord {
  readonly holder: string;
  readonly purpose: "server" | "peer" | "client";
  /** Hexadecimal. */
  readonly serial: string;
  readonly generation: number;
  readonly notAfterMs: number;
  readonly revokedMs?: number;
}

/** A pair of CAs. Its keys are in `ca/GENERATION`. */
export interface Generation {
  readonly number: number;
  readonly notAfterMs: number;
  /** PEM. */
  readonly certificates: Readonly<Record<Side, string>>;
  readonly names: Readonly<Record<Side, string>>;
}

export interface Inventory {
  readonly format: 1;
  readonly clusterName: string;
  /** With it, the members use `--join`. */
  readonly join?: { readonly token: string; readonly size: number } | undefined;
  /** Where a member's folder is on its machine. Undefined means that the folders are used where they are. */
  readonly installPath?: string | undefined;
  /** Oldest first. There are two during a change of the CAs. */
  readonly trusted: readonly [Generation, ...Generation[]];
  /** The number of the generation that signs. */
  readonly signing: number;
  readonly holders: readonly Holder[];
  /** Oldest first. */
  readonly issued: readonly CertificateRecord[];
  /** In base64. They are kept because signing a list again would change its bytes. */
  readonly revocationLists: Readonly<Record<Side, string>> & { readonly number: number };
}

export function membersOf({ holders }: Pick<Inventory, "holders">): readonly MemberEntry[] {
  return holders.filter((holder) => holder.kind === "member");
}

export function folderOf({ kind, name }: Pick<Holder, "kind" | "name">): string {
  return `${kind}s/${name}`;
}

export function sideOf(purpose: CertificateRecord["purpose"]): Side {
  return purpose === "peer" ? "peer" : "client";
}

/** Whether a later certificate has taken this one's place in its folder. */
export function isReplaced({ issued }: Inventory, record: CertificateRecord): boolean {
  return issued.findLast(({ holder, purpose }) => holder === record.holder && purpose === record.purpose) !== record;
}
