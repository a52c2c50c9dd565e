/**
 * The bursts that follow a restart, on one secured member with Go's client: watches that resume 2,000 revisions back,
 * and clients that connect while others keep the member busy. Needs Go and openssl.
 *
 *     node build/bench/bursts.js [--runs 5] [--previous DIRECTORY/bin/etcd]
 */

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs, promisify } from "node:util";
import { Member } from "../harness/member.js";
import { repository } from "../harness/repository.js";
import { buildGoProgram, goProgram } from "./go-program.js";
import { entriesOf, inTurns } from "./servers.js";
import { median } from "./table.js";

const figures = {
  manyResumeCpuSeconds: "200 clients resume 25 watches each, s of CPU time",
  fewResumeCpuSeconds: "4 clients resume 500 watches each, s of CPU time",
  connectSeconds: "200 clients connect beside 500 callers, s",
  callsPerSecond: "calls of those callers meanwhile, /s",
} as const;
type Costs = Record<keyof typeof figures, number>;

const run = promisify(execFile);
const { values } = parseArgs({ options: { runs: { type: "string", default: "5" }, previous: { type: "string" } } });
const servers = {
  ours: [process.execPath, join(repository, "bin/etcd")],
  peer: [join(repository, "tests/interop/bin/etcd")],
  previous: values.previous === undefined ? undefined : [process.execPath, values.previous],
};

await buildGoProgram("burstload");
const directory = mkdtempSync(join(tmpdir(), "bursts-"));
const tls = { certificate: join(directory, "both.crt"), key: join(directory, "both.key") };
try {
  await run("openssl", [
    ...["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=bench"],
    ...["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "extendedKeyUsage=serverAuth,clientAuth"],
    ...["-keyout", tls.key, "-out", tls.certificate],
  ]);
  const results = entriesOf(await inTurns(servers, Number(values.runs), measure));
  const rows = Object.entries(figures).map(([figure, name]) => {
    const medians = results.map(([server, runs]) => [
      server,
      median(runs.map((costs) => costs[figure as keyof Costs])),
    ]);
    return [name, Object.fromEntries(medians.map(([server, value]) => [server, Number(Number(value).toFixed(2))]))];
  });
  console.table(Object.fromEntries(rows));
} finally {
  rmSync(directory, { recursive: true, force: true });
}

async function measure(command: readonly string[], name: string): Promise<Costs> {
  const flags = ["--client-cert-auth", "--trusted-ca-file", tls.certificate];
  const member = await Member.start({ name, command, flags, tls, directory });
  try {
    const { stdout } = await run(goProgram("burstload"), [member.endpoint, tls.certificate, tls.key, `${member.pid}`]);
    console.error(`${name}: ${stdout.trim()}`);
    return JSON.parse(stdout);
  } finally {
    await member.close();
  }
}
