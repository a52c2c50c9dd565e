/** The row `--only tls`: new connections of Go's TLS client, each with a client certificate and one get. */

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { type CertificateFiles, Member } from "../harness/member.js";
import { buildGoProgram, goProgram } from "./go-program.js";
import { type Commands, columnsOf, inTurns, mapServers, printFigure } from "./servers.js";
import { type Line, median } from "./table.js";

export interface TlsOptions {
  readonly servers: Commands;
  readonly runs: number;
  readonly seconds: number;
  readonly directory: string;
}

export const tlsRowName = "new TLS connections, 10 at a time";

const run = promisify(execFile);

/** Needs Go and openssl. */
export async function measureTls(options: TlsOptions): Promise<Line> {
  await buildGoProgram("tlsload");
  const directory = mkdtempSync(join(options.directory, "tls-"));
  try {
    const tls = await makeCertificate(directory);
    const flags = ["--client-cert-auth", "--trusted-ca-file", tls.certificate];
    const rates = await inTurns(options.servers, options.runs, async (command, name) => {
      const member = await Member.start({ name, command, flags, tls, directory });
      try {
        const args = [member.endpoint, tls.certificate, tls.key, `${options.seconds}s`];
        const value = Number((await run(goProgram("tlsload"), args)).stdout);
        printFigure(name, { name: tlsRowName, unit: "/s", value });
        return value;
      } finally {
        await member.close();
      }
    });
    const columns = columnsOf(mapServers(rates, (values) => ({ value: median(values) })));
    return { name: tlsRowName, unit: "/s", ...columns, target: 1, lessIsBetter: false };
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** The key is P-256, as is usual. With the P-521 of the harness's authority, the row would measure only signatures. */
async function makeCertificate(directory: string): Promise<CertificateFiles> {
  const files = { certificate: join(directory, "both.crt"), key: join(directory, "both.key") };
  await run("openssl", [
    ...["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=bench"],
    ...["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "extendedKeyUsage=serverAuth,clientAuth"],
    ...["-keyout", files.key, "-out", files.certificate],
  ]);
  return files;
}
