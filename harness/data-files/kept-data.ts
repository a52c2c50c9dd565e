/**
 * Data directories of earlier builds, small enough to be kept in the repository: what each build wrote, every later one
 * has to open. `scripts/keep-data.ts` makes them.
 */

import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { brotliCompressSync, brotliDecompressSync } from "node:zlib";

export interface KeptData {
  /** What `contentsOf` told of the member that wrote it. */
  readonly contents: unknown;
  readonly files: readonly KeptFile[];
}

interface KeptFile {
  /** Below the data directory. */
  readonly path: string;
  readonly sizeBytes: number;
  /** Without the zeros at its end: base64. */
  readonly bytes: string;
}

export function packData(directory: string, contents: unknown): Uint8Array {
  const files = readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((path) => statSync(join(directory, path)).isFile())
    .sort()
    .map((path): KeptFile => {
      const bytes = readFileSync(join(directory, path));
      let end = bytes.length;
      while (end > 0 && bytes[end - 1] === 0) end--;
      return { path, sizeBytes: bytes.length, bytes: bytes.toString("base64", 0, end) };
    });
  return brotliCompressSync(JSON.stringify({ contents, files } satisfies KeptData));
}

/** Lays the files into a directory; returns what the member had. */
export function unpackData(packed: string, directory: string): unknown {
  const { contents, files } = JSON.parse(brotliDecompressSync(readFileSync(packed)).toString()) as KeptData;
  for (const { path, sizeBytes, bytes } of files) {
    const target = join(directory, path);
    mkdirSync(dirname(target), { recursive: true, mode: 0o700 });
    const content = Buffer.alloc(sizeBytes);
    content.write(bytes, "base64");
    writeFileSync(target, content, { mode: 0o600 });
  }
  return contents;
}

/** All that a member alone in its cluster has, over the gateway. */
export async function contentsOf(clientUrl: string): Promise<unknown> {
  const ask = async (path: string, body: object): Promise<Record<string, unknown>> => {
    const response = await fetch(`${clientUrl}/v3/${path}`, { method: "POST", body: JSON.stringify(body) });
    const { header: _, ...fields } = (await response.json()) as Record<string, unknown>;
    return fields;
  };
  const { hash, compact_revision } = await ask("maintenance/hashkv", { revision: "0" });
  return {
    ...{ hash, compact_revision },
    keys: (await ask("kv/range", { key: "AA==", range_end: "AA==", keys_only: true }))["count"],
    leases: await ask("kv/lease/leases", {}),
    users: await ask("auth/user/list", {}),
    members: ((await ask("cluster/member/list", {}))["members"] as { ID: string }[]).map(({ ID }) => ID),
  };
}
