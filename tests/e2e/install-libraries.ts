/** S3, encryption, metrics and tracing in an install of `etcd-ts`, which includes their libraries instead of depending on them. */

import { match } from "node:assert";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { MockS3, s3Environment } from "../../harness/backups/mock-s3.js";
import { Member, memberEnvironment } from "../../harness/member.js";

const waitMaxMs = 180_000;

/** Takes the flags of the program `etcd`. */
const embedding = `
  import { startEtcd } from "etcd-ts/server";
  const words = process.argv.slice(2).flatMap((word) => /^(--[^=]+)=(.*)$/.exec(word)?.slice(1) ?? word);
  await startEtcd(Object.fromEntries(words.flatMap((word, i) => (i % 2 === 0 ? [[word.slice(2), words[i + 1]]] : []))));
`;

/** The program runs from the bundles, and an embedded member from the library. */
export async function checkIncludedLibraries(project: string): Promise<void> {
  Object.assign(memberEnvironment, s3Environment);
  writeFileSync(join(project, "embedding.mjs"), embedding);
  await checkMember([join(project, "node_modules/.bin/etcd")]);
  await checkMember([process.execPath, join(project, "embedding.mjs")]);
}

async function checkMember(command: readonly string[]): Promise<void> {
  const s3 = await MockS3.start();
  let spans = "";
  const collector = createServer((request) =>
    request.on("data", (chunk) => {
      spans += chunk;
    }),
  );
  await once(collector.listen(0, "127.0.0.1"), "listening");
  const flags = [
    `--backup-url=${s3.url("installed")}`,
    `--backup-recipient=${await identityToRecipient(await generateIdentity())}`,
    "--enable-distributed-tracing=true",
    `--distributed-tracing-address=127.0.0.1:${(collector.address() as AddressInfo).port}`,
    "--distributed-tracing-sampling-rate=1000000",
  ];
  let member: Member | undefined;
  try {
    member = await Member.start({ name: "libraries", command, flags });
    await member.post("/v3/kv/put", JSON.stringify({ key: btoa("key"), value: btoa("value") }));
    const stored = (): string => [...s3.objects.values()].join("");
    const deadline = Date.now() + waitMaxMs;
    while (!(spans.includes("KV/Put") && stored().includes("age-encryption.org")) && Date.now() < deadline)
      await delay(100);
    match(spans, /KV\/Put/);
    const metrics = (await member.get("/metrics"))?.body ?? "";
    match(metrics, /^etcd_mvcc_put_total 1$/m);
    match(metrics, /^process_resident_memory_bytes \d/m);
    match(stored(), /age-encryption\.org/);
  } finally {
    await member?.stop({ force: true });
    await member?.close();
    s3.close();
    collector.close();
  }
}
