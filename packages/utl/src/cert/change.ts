/**
 * One command's change of a directory of certificates. It is prepared in memory, so that a refusal writes nothing. The
 * inventory is written before the folders, so that no certificate exists that could not be revoked.
 */

import { ExitCode, ExitError } from "@etcd-ts/cli";
import { type CertificateIssuer, httpLoginUnit, type KeyPair } from "@etcd-ts/server/internal";
import { type FolderFile, isLoopback, sharedFiles } from "./folders.js";
import {
  type CertificateRecord,
  folderOf,
  type Generation,
  type Holder,
  type Inventory,
  type Side,
  sideOf,
} from "./inventory.js";

/** The directory, and what else the commands need of the machine. Paths are relative to the directory. */
export interface CertificateDirectory {
  /** Absolute. */
  readonly path: string;
  readonly nowMs: number;
  randomHex(sizeBytes: number): string;
  readonly issueCertificate: CertificateIssuer["issuePortableCertificate"];
  /** Takes serial numbers in hexadecimal, and returns base64. */
  issueRevocationList(
    list: { readonly number: number; readonly nowMs: number },
    revoked: readonly { readonly serial: string; readonly revokedMs: number }[],
    authority: KeyPair,
  ): string;
  /** Both are in PEM. */
  isIssuedBy(certificate: string, authority: string): boolean;
  /** Throws unless the key is that of the certificate. */
  readKey(path: string, certificate: string): string;
  /** Throws unless the directory is empty or absent. */
  create(): void;
  /** Undefined if the file does not exist. */
  read(path: string): string | undefined;
  /** Replaces the file at once, and keeps a copy of the former one. Returns false if it has this content already. */
  write(file: FolderFile): boolean;
  /** Moves a folder to the copies. */
  retire(folder: string): void;
  /** Keeps other commands out while `work` runs. */
  locked<Result>(work: () => Result): Result;
}

const inventoryPath = "ca/inventory.json";
const hourMs = 60 * 60 * 1000;

export function refusal(message: string): ExitError {
  return new ExitError(ExitCode.error, message);
}

export function readInventory(directory: CertificateDirectory): Inventory {
  const text = directory.read(inventoryPath);
  const path = `${directory.path}/${inventoryPath}`;
  if (text === undefined) throw refusal(`${path} does not exist: give the directory that "etcdutl cert init" has made`);
  try {
    const inventory = JSON.parse(text) as Inventory;
    if (inventory.format === 1 && [inventory.trusted, inventory.holders, inventory.issued].every(Array.isArray))
      return inventory;
  } catch {
    // The refusal below covers this.
  }
  throw refusal(`${path} is damaged, or from a later release; its earlier versions are in ${directory.path}/replaced`);
}

export class Change {
  inventory: Inventory;
  readonly #directory: CertificateDirectory;
  readonly #newKeys = new Map<string, string>();
  readonly #issuedFiles: FolderFile[] = [];

  /** With settings in place of an inventory, it makes the first CAs. */
  constructor(
    directory: CertificateDirectory,
    start: Inventory | (Pick<Inventory, "clusterName" | "join" | "installPath"> & { readonly caValidityMs: number }),
  ) {
    this.#directory = directory;
    if ("format" in start) {
      this.inventory = start;
      return;
    }
    const { caValidityMs, ...settings } = start;
    const revocationLists = { number: 0, client: "", peer: "" };
    const trusted = [this.newGeneration(1, caValidityMs)] as const;
    this.inventory = { format: 1, ...settings, trusted, signing: 1, holders: [], issued: [], revocationLists };
    this.signRevocationLists();
  }

  update(fields: Partial<Inventory>): void {
    this.inventory = { ...this.inventory, ...fields };
  }

  newGeneration(number: number, validityMs: number): Generation {
    const period = this.#period(validityMs);
    // Doctor shows the CAs by name, and those of two clusters must not be confused.
    const suffix = `${number} (${this.#directory.randomHex(4)})`;
    const names = { client: `etcd client CA ${suffix}`, peer: `etcd peer CA ${suffix}` };
    const make = (side: Side): string => {
      const { certificate, key } = this.#directory.issueCertificate({
        ...{ ...period, subject: { commonName: names[side] }, hosts: [], roles: [], isAuthority: true },
        keyUsages: ["certificateSignature", "revocationListSignature"],
      });
      this.#newKeys.set(keyPathOf(number, side), key);
      return certificate;
    };
    return {
      number,
      notAfterMs: period.notAfterMs,
      names,
      certificates: { client: make("client"), peer: make("peer") },
    };
  }

  /** Gives the holder new keys and certificates, and adds it to the inventory or replaces its entry. */
  issue(holder: Holder): void {
    const { holders } = this.inventory;
    const index = holders.findIndex(({ name }) => name === holder.name);
    this.update({ holders: index < 0 ? [...holders, holder] : holders.with(index, holder) });
    if (holder.kind === "user") {
      this.#issue(
        holder,
        "client",
        holder.hasCommonName ? { unit: httpLoginUnit, commonName: holder.name } : { organization: holder.name },
        [],
      );
      return;
    }
    // A common name from the client CA is a user, and a member's key must not sign in as one.
    this.#issue(holder, "server", { organization: holder.name }, [...holder.hosts, "localhost", "127.0.0.1", "::1"]);
    // A peer certificate must name the address that connections come from, which on loopback is always the same.
    const sources = holder.hosts.some(isLoopback) ? ["127.0.0.1", "::1"] : [];
    this.#issue(holder, "peer", { commonName: holder.name }, [...holder.hosts, ...sources]);
  }

  /** etcd reads one list for each port, and compares only serial numbers. So a list also covers the other trusted CA. */
  signRevocationLists(): void {
    const { issued, revocationLists } = this.inventory;
    const number = revocationLists.number + 1;
    const sign = (side: Side): string => {
      const revoked = issued.flatMap(({ purpose, serial, revokedMs }) =>
        revokedMs !== undefined && sideOf(purpose) === side ? { serial, revokedMs } : [],
      );
      return this.#directory.issueRevocationList(
        { number, nowMs: this.#directory.nowMs },
        revoked,
        this.#authority(side),
      );
    };
    this.update({ revocationLists: { number, client: sign("client"), peer: sign("peer") } });
  }

  /** The path of a certificate that is from another CA than the one that signs. */
  outdatedCertificate(): string | undefined {
    for (const holder of this.inventory.holders) {
      for (const purpose of holder.kind === "user" ? (["client"] as const) : (["server", "peer"] as const)) {
        const path = `${folderOf(holder)}/${purpose}.crt`;
        const certificate = this.#directory.read(path);
        const authority = this.#signing().certificates[sideOf(purpose)];
        if (certificate !== undefined && !this.#directory.isIssuedBy(certificate, authority)) return path;
      }
    }
    return undefined;
  }

  /** The path of a CA file that has other CAs than the trusted ones. A folder that was moved away does not count. */
  outdatedCaFile(): string | undefined {
    return this.inventory.holders
      .flatMap((holder) => sharedFiles(this.inventory, holder, this.#directory.path))
      .find(({ path, content }) => path.endsWith("ca.crt") && (this.#directory.read(path) ?? content) !== content)
      ?.path;
  }

  /** Returns the folders that have changed. */
  write(): readonly string[] {
    const directory = this.#directory;
    const shared = this.inventory.holders.flatMap((holder) => sharedFiles(this.inventory, holder, directory.path));
    for (const [path, content] of this.#newKeys) directory.write({ path, content, isSecret: true });
    directory.write({
      path: inventoryPath,
      content: `${JSON.stringify(this.inventory, undefined, 2)}\n`,
      isSecret: true,
    });
    const changed = [...shared, ...this.#issuedFiles].filter((file) => directory.write(file));
    return [...new Set(changed.map(({ path }) => path.slice(0, path.lastIndexOf("/"))))].sort();
  }

  #issue(
    holder: Holder,
    purpose: CertificateRecord["purpose"],
    subject: { unit?: string; commonName: string } | { organization: string },
    hosts: readonly string[],
  ): void {
    const signing = this.#signing();
    if (signing.notAfterMs <= this.#directory.nowMs)
      throw refusal('the CAs have expired: replace them with "etcdutl cert change-ca"');
    const period = this.#period(holder.validityMs);
    const notAfterMs = Math.min(period.notAfterMs, signing.notAfterMs);
    // Go etcd connects to its own client port with its server certificate.
    const roles = purpose === "client" ? (["client"] as const) : (["server", "client"] as const);
    const { certificate, key, serial } = this.#directory.issueCertificate(
      {
        ...period,
        notAfterMs,
        subject,
        roles,
        hosts: [...new Set(hosts)],
        isAuthority: false,
        keyUsages: ["digitalSignature"],
      },
      this.#authority(sideOf(purpose)),
    );
    const path = `${folderOf(holder)}/${purpose}`;
    this.#issuedFiles.push(
      { path: `${path}.key`, content: key, isSecret: true },
      { path: `${path}.crt`, content: certificate },
    );
    const hex = Array.from(serial, (byte) => byte.toString(16).padStart(2, "0")).join("");
    const record = { holder: holder.name, purpose, serial: hex, generation: signing.number, notAfterMs };
    this.update({ issued: [...this.inventory.issued, record] });
  }

  /** It begins a little in the past, for machines whose clocks are behind. */
  #period(validityMs: number): { readonly notBeforeMs: number; readonly notAfterMs: number } {
    const { nowMs } = this.#directory;
    return { notBeforeMs: nowMs - Math.min(hourMs, Math.floor(validityMs / 10)), notAfterMs: nowMs + validityMs };
  }

  #signing(): Generation {
    const { trusted, signing } = this.inventory;
    return trusted.find(({ number }) => number === signing) ?? trusted[0];
  }

  #authority(side: Side): KeyPair {
    const { number, certificates } = this.#signing();
    const path = keyPathOf(number, side);
    return {
      certificate: certificates[side],
      key: this.#newKeys.get(path) ?? this.#directory.readKey(path, certificates[side]),
    };
  }
}

function keyPathOf(generation: number, side: Side): string {
  return `ca/${generation}/${side}-ca.key`;
}
