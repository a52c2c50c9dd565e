/** A member that requires a client certificate and has authentication on, for the programs of `npm run soak -- clients`. */

import { createPrivateKey } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { Authority } from "../certificates/authority.js";
import { addReplica } from "../cluster/replica.js";
import { Member } from "../member.js";

export interface Secured {
  readonly port: number;
  readonly url: string;
  /** For temporary files. */
  readonly directory: string;
  /** Paths of PEM files. The certificate's common name is `user`, and it is also valid for a server on 127.0.0.1. */
  readonly ca: string;
  readonly certificate: string;
  readonly key: string;
  readonly user: string;
  readonly password: string;
}

export interface ClientProgram {
  readonly name: string;
  /** The user is the certificate's common name. Otherwise the program logs in with the password. */
  readonly logsInByCertificate?: boolean;
  /** Installs or builds it into tests/interop/bin, unless it is there. */
  prepare(): Promise<void>;
  /** Resolves to the names of the checks that held; rejects when one does not. */
  use(member: Secured): Promise<readonly string[]>;
}

/** With `isReplica`, the program uses a replica of ours, and `command` runs the only voter. */
export async function useSecured(
  command: readonly string[],
  program: ClientProgram,
  { isReplica = false } = {},
): Promise<readonly string[]> {
  const directory = mkdtempSync(join(tmpdir(), "etcd-clients-"));
  let member: Member | undefined;
  let replica: Member | undefined;
  try {
    const [user, password] = ["root", "secret"];
    const authority = new Authority(directory, "authority");
    const ca = authority.certificate;
    const { certificate, key } = authority.sign(user);
    // Java reads PKCS #8 only.
    writeFileSync(key, createPrivateKey(readFileSync(key)).export({ type: "pkcs8", format: "pem" }));
    const flags = ["--trusted-ca-file", ca, ...(program.logsInByCertificate ? ["--client-cert-auth"] : [])];
    const tls = authority.sign("member", ["127.0.0.1", "localhost"]);
    member = await Member.start({ name: "clients", command, tls, flags });
    const client = new EtcdClient({
      endpoints: [`https://${member.endpoint}`],
      tls: { caFile: ca, certFile: certificate, keyFile: key },
    });
    try {
      if (isReplica) replica = await Member.start({ ...(await addReplica(client, flags)), tls });
      await client.auth.userAdd(user, password);
      await client.auth.userGrantRole(user, "root");
      await client.auth.enable();
    } finally {
      client.close();
    }
    const { port, endpoint } = replica ?? member;
    return await program.use({ port, url: `https://${endpoint}`, directory, ca, certificate, key, user, password });
  } finally {
    await replica?.close();
    await member?.close();
    rmSync(directory, { recursive: true, force: true });
  }
}
