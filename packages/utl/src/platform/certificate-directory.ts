/**
 * The directory of `etcdutl cert` on disk. Members may read its files at any moment, so each is replaced by a rename.
 * What is replaced or removed goes to `replaced/TIME`.
 */

import { createPrivateKey, randomBytes, X509Certificate } from "node:crypto";
import {
  closeSync,
  existsSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { fileErrorText } from "@etcd-ts/cli";
import { type CertificateIssuer, loadCertificateIssuer } from "@etcd-ts/server/internal";
import { type CertificateDirectory, readInventory, refusal } from "../cert/change.js";
import type { FolderFile } from "../cert/folders.js";

export async function openCertificateDirectory(
  path: string,
  nowMs: number = Date.now(),
): Promise<CertificateDirectory> {
  return new NodeCertificateDirectory(path, nowMs, await loadCertificateIssuer());
}

class NodeCertificateDirectory implements CertificateDirectory {
  readonly path: string;
  readonly nowMs: number;
  readonly issueCertificate: CertificateDirectory["issueCertificate"];
  readonly #issuer: CertificateIssuer;
  #copies: string | undefined;

  constructor(path: string, nowMs: number, issuer: CertificateIssuer) {
    this.#issuer = issuer;
    this.issueCertificate = issuer.issuePortableCertificate;
    this.path = resolve(path);
    this.nowMs = nowMs;
  }

  randomHex(sizeBytes: number): string {
    return randomBytes(sizeBytes).toString("hex");
  }

  issueRevocationList(...[list, records, authority]: Parameters<CertificateDirectory["issueRevocationList"]>): string {
    const revoked = records.map(({ serial, revokedMs }) => ({ serial: Buffer.from(serial, "hex"), revokedMs }));
    return Buffer.from(this.#issuer.issueRevocationList({ ...list, revoked }, authority)).toString("base64");
  }

  isIssuedBy(certificate: string, authority: string): boolean {
    try {
      return new X509Certificate(certificate).verify(new X509Certificate(authority).publicKey);
    } catch {
      return false;
    }
  }

  readKey(path: string, certificate: string): string {
    const file = join(this.path, path);
    try {
      const key = readFileSync(file, "utf8");
      if (new X509Certificate(certificate).checkPrivateKey(createPrivateKey(key))) return key;
    } catch (error) {
      throw refusal(`the CA's key ${file} cannot be read: ${fileErrorText(error, file)}`);
    }
    throw refusal(`${file} is not the key of this CA`);
  }

  create(): void {
    mkdirSync(this.path, { recursive: true });
    if (readdirSync(this.path).length > 0)
      throw refusal(`${this.path} is not empty: give a new directory, or use "etcdutl cert add"`);
    // This fails for the second of two commands that run at once.
    mkdirSync(join(this.path, "ca"), { mode: 0o700 });
  }

  read(path: string): string | undefined {
    return this.#stat(path) && readFileSync(join(this.path, path), "utf8");
  }

  write({ path, content, encoding, isSecret }: FolderFile): boolean {
    const file = join(this.path, path);
    const bytes = Buffer.from(content, encoding);
    const former = this.#stat(path);
    if (former !== undefined) {
      const formerBytes = readFileSync(file);
      if (formerBytes.equals(bytes)) return false;
      writeWhole(this.#copyPath(path), formerBytes, { mode: 0o600 });
    }
    // The operator may have let a member's group read a key, and the member must be able to read the next one.
    const mode = former === undefined ? (isSecret ? 0o600 : 0o644) : former.mode & (isSecret ? 0o770 : 0o777);
    writeWhole(file, bytes, { mode, owner: former });
    return true;
  }

  retire(folder: string): void {
    if (this.#stat(folder) === undefined) return;
    const copy = this.#copyPath(folder);
    mkdirSync(dirname(copy), { recursive: true });
    renameSync(join(this.path, folder), copy);
  }

  locked<Result>(work: () => Result): Result {
    // This throws the error that says what is missing.
    if (this.#stat("ca") === undefined) readInventory(this);
    const lock = join(this.path, "ca/lock");
    try {
      writeFileSync(lock, "", { flag: "wx" });
    } catch (error) {
      if (!existsSync(lock)) throw error;
      throw refusal(`another command is changing ${this.path}; if none is running, remove ${lock}`);
    }
    try {
      return work();
    } finally {
      rmSync(lock);
    }
  }

  #stat(path: string): Stats | undefined {
    return statSync(join(this.path, path), { throwIfNoEntry: false });
  }

  #copyPath(path: string): string {
    if (this.#copies === undefined) {
      const parent = join(this.path, "replaced");
      mkdirSync(parent, { recursive: true, mode: 0o700 });
      this.#copies = mkdtempSync(join(parent, `${new Date(this.nowMs).toISOString().replace(/:|\.\d+/g, "")}-`));
    }
    return join(this.#copies, path);
  }
}

function writeWhole(
  path: string,
  bytes: Uint8Array,
  { mode, owner }: { readonly mode: number; readonly owner?: Stats | undefined },
): void {
  mkdirSync(dirname(path), { recursive: true });
  const unfinished = `${path}.new`;
  rmSync(unfinished, { force: true });
  const file = openSync(unfinished, "wx", 0o600);
  try {
    writeFileSync(file, bytes);
    if (owner !== undefined) fchownSync(file, owner.uid, owner.gid);
    fchmodSync(file, mode);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  renameSync(unfinished, path);
}
