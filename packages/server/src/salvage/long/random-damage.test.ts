/** A random search. `slow/salvage.test.ts` has a case for each kind of damage, in both formats. */

import { createHash } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { bytesFromLatin1 as bytes } from "@etcd-ts/api";
import { afterAll, expect, test } from "vitest";
import { salvaged, writeDirectory } from "../testing/directories.js";
import { auth, del, noise, put } from "../testing/requests.js";

const parent = mkdtempSync(`${tmpdir()}/etcd-salvage-`);
afterAll(() => rmSync(parent, { recursive: true }));
let count = 100;
/** The log no longer has what the database has applied. */
const directory = (requests, options) =>
  writeDirectory(`${parent}/${count++}`, requests, { purged: options.applied ?? requests.length, ...options });

/** SALVAGE_ROUNDS=1000 searches longer. */
test.each([1, 2] as const)(
  "random damage in format %i never changes anything silently",
  async (format) => {
    let draws = 0;
    const random = (below) => createHash("sha1").update(`${format} ${draws++}`).digest().readUInt32LE() % below;
    const requests = [...auth, { leaseGrant: { id: 5n, ttl: 100 } }];
    for (let i = 0; i < 400; i++) {
      const key = `/registry/key${random(60)}`;
      const value = `${key} ${"compressible ".repeat(random(9))}${noise(`${i}`, random(4) === 0 ? 900 : 4)}`;
      requests.push(i === 150 ? { compaction: { revision: 100 } } : random(5) === 0 ? del(key) : put(key, value));
    }
    const originals = [
      await directory(requests, { format, applied: 390, commitEntries: 100 }),
      await directory(requests, { format, applied: 370, commitEntries: 130 }),
      await directory(requests, { format }),
    ];
    const truth = await salvaged([originals[2]]);
    const files = originals.map((dataDir) => readFileSync(`${dataDir}/member/lmdb-1/data.mdb`));
    const usedByte = (file) => {
      for (;;) {
        // Headers are few and matter most.
        const at = random(3) === 0 ? random(file.length >> 12) * 4096 + random(64) : random(file.length);
        if (file.subarray(at, at + 8).some((byte) => byte !== 0)) return at;
      }
    };
    const spoil = (at, change) => {
      const file = Buffer.from(files[at]);
      change(file, usedByte(file));
      writeFileSync(`${originals[at]}/member/lmdb-1/data.mdb`, file);
    };
    const flip = (file, at) => {
      file[at] ^= 1 << random(8);
    };
    const wipe = (size) => (file, at) => file.fill(0, at - (at % size), at - (at % size) + size);
    for (let round = 0; round < Number(process.env.SALVAGE_ROUNDS ?? 12); round++) {
      for (const at of [0, 1, 2]) spoil(at, flip);
      const all = await salvaged(originals);
      expect({ values: all.values, rows: all.rows }, `round ${round}: ${all.lines.join("\n")}`).toEqual({
        values: truth.values,
        rows: truth.rows,
      });

      spoil(0, [flip, wipe(8), wipe(512), wipe(4096)][round % 4]);
      const one = await salvaged([originals[0]], { rootPassword: bytes("secret") });
      const listed = `round ${round}: ${one.lines.join("\n")}`;
      expect(one.isAuthEnabled, listed).toBe(true);
      // Writes that no log has are reported once for all keys.
      if (listed.includes("so any key may have an older value")) continue;
      for (const key of Object.keys({ ...truth.values, ...one.values })) {
        if (one.values[key] === truth.values[key] && one.revisions[key] === truth.revisions[key]) continue;
        if (one.values[key] === undefined) expect(listed).toMatch(/^(round \d+: )?(lost|uncertain)/m);
        else expect(listed).toContain(`uncertain: key "${key}"`);
      }
    }
  },
  600_000,
);
