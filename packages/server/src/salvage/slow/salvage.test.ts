import { createHash } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { bytesFromLatin1 as bytes, latin1FromBytes } from "@etcd-ts/api";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { tableNames } from "../../database.js";
import { DiskError } from "../../env.js";
import { verifyLmdb } from "../../platform/lmdb/checked-lmdb.js";
import { Block } from "../../storage/blocks/block.js";
import { blockKey, decodeRoot, rootKey } from "../../storage/blocks/root.js";
import { commit } from "../../storage/blocks/testing/block-fixture.js";
import { keyTable } from "../../storage/checksums/verify-tables.js";
import { unconfirmedRecord, writeDataRecord } from "../../storage/data-record.js";
import { objectionToDamage } from "../acceptance.js";
import { damage, env, flipAt, salvaged, writeDirectory } from "../testing/directories.js";
import { auth, del, noise, put, withCrc } from "../testing/requests.js";

const parent = mkdtempSync(`${tmpdir()}/etcd-salvage-`);
afterAll(() => rmSync(parent, { recursive: true }));
let count = 100;
/** Unless `purged` is given, the log no longer has what the database has applied. */
const directory = (requests, options?) =>
  writeDirectory(`${parent}/${count++}`, requests, { purged: options?.applied ?? requests.length, ...options });

const otherRevisions = (key) => `uncertain: key "${key}": its version and revisions depend on lost data`;
const flipValue = (dataDir, value) => flipAt(dataDir, value.slice(-16), 0, 0x10);

function outvote(dataDir) {
  const finding = { kind: "outvoted", text: "" } as const;
  return writeDataRecord(env.disk, `${dataDir}/member/lmdb-1`, { ...unconfirmedRecord, state: "damaged", finding });
}

function contents(dataDir) {
  return readdirSync(dataDir, { recursive: true, encoding: "utf8" }).map((name) => {
    const stats = statSync(`${dataDir}/${name}`);
    return [
      name,
      stats.mtimeMs,
      stats.isFile() &&
        createHash("sha1")
          .update(readFileSync(`${dataDir}/${name}`))
          .digest("hex"),
    ];
  });
}

/** Overwrites the beginning of a block of format 2: the top of a table's tree, or the child at `position`. */
function destroyBlock(dataDir, table, position?) {
  const file = env.openRawFile(`${dataDir}/member/lmdb-1`);
  const read = ({ id }) => file.get("blocks", blockKey(id));
  const top = read(decodeRoot(file.get("root", rootKey)).trees[table].top);
  const block = position === undefined ? top : read(new Block(top).reference(position));
  file.close();
  damage(dataDir, (whole) => {
    for (let at = whole.indexOf(block); at >= 0; at = whole.indexOf(block))
      whole.fill(0, at, at + Math.min(64, block.length));
  });
}

describe.each([1, 2] as const)("format %i", (format) => {
  const history = [
    put("k-a", noise("old")),
    put("k-c", "of c"),
    put("k-a", noise("new")),
    put("gone", "v"),
    del("gone"),
  ];

  test("an intact directory loses nothing, gets the entries of its log, and stays as it is", async () => {
    const dataDir = await directory(history, { format, applied: 2 });
    const before = contents(dataDir);
    const outcome = await salvaged([dataDir]);
    expect(outcome).toMatchObject({ lines: [], keys: 2, revision: 1006, appliedEntries: 3 });
    expect(outcome.values).toEqual({ "k-a": noise("new"), "k-c": "of c" });
    expect(contents(dataDir)).toEqual(before);
  });

  test("a damaged superseded value costs no key", async () => {
    const dataDir = await directory(history, { format });
    flipValue(dataDir, noise("old"));
    const { values, lines } = await salvaged([dataDir]);
    expect(values).toEqual({ "k-a": noise("new"), "k-c": "of c" });
    expect(lines).toEqual(['lost: an earlier value of key "k-a": the row of revision 2.0 is damaged']);
    expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toBeUndefined();
  });

  test("a damaged current value does not bring back the one before", async () => {
    const dataDir = await directory(history, { format });
    flipValue(dataDir, noise("new"));
    const { values, lines } = await salvaged([dataDir]);
    expect(values).toEqual({ "k-c": "of c" });
    expect(lines).toEqual(['lost: key "k-a": the row of revision 4.0 is damaged']);
  });

  test("a flipped bit that makes a key's name that of another is corrected, and cannot be accepted", async () => {
    const dataDir = await directory(history, { format });
    flipAt(dataDir, "k-a\x10\x02\x18\x04", 2, 0x02);
    expect((await salvaged([dataDir])).values).toEqual({ "k-a": noise("new"), "k-c": "of c" });
    expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toContain(
      "revision 4.0 is damaged in more than its value",
    );
  });

  test("a destroyed name is found by the revision that created the key", async () => {
    const dataDir = await directory(history, { format });
    flipAt(dataDir, "k-a\x10\x02\x18\x04", 2, 0x5a);
    const { values, lines } = await salvaged([dataDir]);
    expect(values).toEqual({ "k-c": "of c" });
    expect(lines).toEqual(['lost: key "k-a": the row of revision 4.0 is damaged']);
    expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toContain("revision 4.0");
  });

  test("a destroyed tombstone still deletes its key", async () => {
    const dataDir = await directory(history, { format });
    damage(dataDir, (file) => {
      for (let at = file.indexOf("\x0a\x04gone"); at >= 0; at = file.indexOf("\x0a\x04gone", at + 1)) {
        if (file[at + 6] !== 0x10 || file[at + 7] !== 5) file.fill(0x55, at, at + 6);
      }
    });
    const { values, lines } = await salvaged([dataDir]);
    expect(Object.keys(values)).toEqual(["k-c", "k-a"]);
    expect(lines).toEqual(['recovered: the row of revision 6.0, which deletes the key "gone"']);
    expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toContain("revision 6.0");
  });

  test("a row that cannot be read at all makes the keys before it uncertain", async () => {
    const dataDir = await directory([...history, put("late", "v")], { format });
    flipAt(dataDir, "k-a\x10\x02\x18\x04", 5, 0x5a);
    const { lines } = await salvaged([dataDir]);
    expect(lines.map((line) => line.replace(/: the row of revision 4.0 is damaged/, ""))).toEqual([
      "lost: a row whose key is unknown",
      'uncertain: key "k-a"',
      'uncertain: key "k-c"',
    ]);
  });

  test("the log rewrites a lost key, and a transaction that compares one is reported", async () => {
    const compare = (key) => [
      { key: bytes(key), target: 3, targetUnion: { kind: "value", value: bytes(noise("new")) } },
    ];
    const ifValue = (key, written) => ({
      txn: { compare: compare(key), success: [{ request: { kind: "requestPut", value: put(written, "v").put } }] },
    });
    const dataDir = await directory([...history, ifValue("k-c", "x"), ifValue("k-a", "y"), put("k-a", "again")], {
      format,
      applied: 5,
    });
    flipValue(dataDir, noise("new"));
    const { values, lines } = await salvaged([dataDir]);
    expect(values).toEqual({ "k-a": "again", "k-c": "of c" });
    expect(lines).toEqual(['uncertain: key "y": entry 7 of the log depends on lost data', otherRevisions("k-a")]);
  });

  test("three directories with different damage, blocks and applied indexes lose nothing", async () => {
    const requests = Array.from({ length: 200 }, (_, i) => put(`key${i}`, noise(`${i}`)));
    const dataDirs = [
      await directory(requests, { format, applied: 190, commitEntries: 50 }),
      await directory(requests, { format, applied: 150, commitEntries: 70 }),
      await directory(requests.slice(0, 170), { format, applied: 160 }),
    ];
    // The others have the first one's damaged row only in a log.
    for (const [at, row] of [185, 3, 100].entries()) flipValue(dataDirs[at], noise(`${row}`));
    const expected = Object.fromEntries(requests.map((_, i) => [`key${i}`, noise(`${i}`)]));
    for (const first of [0, 1, 2]) {
      const { values, lines } = await salvaged([...dataDirs.slice(first), ...dataDirs.slice(0, first)]);
      expect(lines).toEqual([expect.stringMatching(/^recovered: the row of revision \d+.0, from /)]);
      expect(values).toEqual(expected);
    }
  });

  test("a row of another directory is not taken unless it matches the checksum", async () => {
    const dataDir = await directory(history, { format });
    const other = await directory(history.with(2, put("k-a", noise("different"))), { format, purged: 0 });
    const withLog = await directory(history, { format, purged: 0 });
    for (const each of [dataDir, withLog]) flipValue(each, noise("new"));
    await expect(salvaged([withLog, other])).rejects.toThrow("have different histories");
    rmSync(`${other}/member/wal`, { recursive: true });
    const { values, lines } = await salvaged([dataDir, other]);
    expect(values).toEqual({ "k-c": "of c" });
    expect(lines.slice(1)).toEqual([
      expect.stringContaining("do not agree: the row of revision 4.0 differs"),
      'lost: key "k-a": the row of revision 4.0 is damaged',
    ]);
  });

  test.each([0x01, 0x20, 0xf1])("authentication stays on when its row is changed by %i", async (mask) => {
    const dataDir = await directory(auth, { format });
    flipAt(dataDir, ...(format === 1 ? ["authEnabled", 11] : ["authEnabledauthRevision", 23]), mask);
    expect((await salvaged([dataDir])).rows.auth.authEnabled).toBe("\x01");
    expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toContain('table "auth"');
  });

  test.each([
    ["authUsers", "hash of root", 0],
    ["authRoles", "secrets/", 0],
    ["lease", "\x91\x11\x10\x64", 3],
  ])("a flipped bit in table %s cannot be accepted, and is corrected", async (table, text, offset) => {
    const perm = { permType: 0, key: bytes("secrets/"), rangeEnd: bytes("secrets0") };
    const role = [{ authRoleAdd: { name: "reader" } }, { authRoleGrantPermission: { name: "reader", perm } }];
    const dataDir = await directory([{ leaseGrant: { id: 0x1122334455667788n, ttl: 100 } }, ...role, ...auth], {
      format,
    });
    flipAt(dataDir, text, offset, 0x10);
    expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toContain(`table "${table}"`);
    expect((await salvaged([dataDir])).lines).toEqual([expect.stringMatching(/^recovered: /)]);
  });

  test("a flipped bit in a key's lease cannot be accepted, since the key would never expire", async () => {
    const dataDir = await directory([{ leaseGrant: { id: 5n, ttl: 100 } }, put("lock", "holder", { lease: 5n })], {
      format,
    });
    flipAt(dataDir, "holder\x30\x05", 7, 0x02);
    expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toContain("2.0 is damaged in more than its value");
  });

  const leased = [{ leaseGrant: { id: 5n, ttl: 100 } }, put("lock", noise("holder"), { lease: 5n })];
  const leaseField = `${noise("holder").slice(-8)}\x30\x05`;

  test("a flipped bit in the lease after a long value cannot be accepted, and is corrected", async () => {
    const dataDir = await directory([{ leaseGrant: { id: 7n, ttl: 100 } }, ...leased], { format });
    flipAt(dataDir, leaseField, 9, 0x02);
    expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toContain("2.0 is damaged in more than its value");
    expect((await salvaged([dataDir])).lines).toEqual([expect.stringMatching(/^recovered: .* one bit had flipped$/)]);
  });

  test.each([
    ["is another", 9, 0x5a],
    ["is 0", 9, 0x05],
    ["has become an unknown field", 8, 0x48],
  ])("a key whose lease %s through several bits cannot be accepted", async (_, offset, mask) => {
    const dataDir = await directory(leased, { format });
    flipAt(dataDir, leaseField, offset, mask);
    expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toContain("2.0 is damaged in more than its value");
  });

  test("several bits in the value of a leased key can be accepted, also after its lease has ended", async () => {
    for (const requests of [leased, [...leased, { leaseRevoke: { id: 5n } }]]) {
      const dataDir = await directory(requests, { format });
      flipAt(dataDir, leaseField, 0, 0x5a);
      expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toBeUndefined();
    }
  });

  test("a flipped bit at the end of a long name cannot be accepted", async () => {
    const dataDir = await directory([put(noise("name"), noise("value"))], { format });
    flipValue(dataDir, noise("name"));
    expect(objectionToDamage(env, `${dataDir}/member/lmdb-1`)).toContain("2.0 is damaged in more than its value");
  });

  test("a key whose wrong lease an earlier release has accepted is reported, and still expires", async () => {
    const dataDir = await directory(leased, { format });
    flipAt(dataDir, leaseField, 9, 0x02);
    await verifyLmdb(`${dataDir}/member/lmdb-1`, { accepts: true });
    const { lines } = await salvaged([dataDir]);
    expect(lines).toEqual([expect.stringMatching(/^lost: the TTL of lease 0*7; it gets 3600 seconds/)]);
  });

  test("a lost root needs a new password", async () => {
    const dataDir = await directory(auth, { format });
    flipAt(dataDir, "hash of root", 0, 0x5a);
    await expect(salvaged([dataDir])).rejects.toThrow("--root-password-file");
    const { rows, lines, isAuthEnabled } = await salvaged([dataDir], { rootPassword: bytes("secret") });
    expect(isAuthEnabled).toBe(true);
    expect(rows.authUsers).toEqual({
      alice: expect.stringContaining("hash of alice"),
      root: expect.stringContaining("$2"),
    });
    expect(lines[0]).toBe('lost: user "root"');
  });

  test("the keys of a lost lease still expire", async () => {
    const id = 0x1122334455667788n;
    const dataDir = await directory([{ leaseGrant: { id, ttl: 100 } }, put("lock", "v", { lease: id })], { format });
    flipAt(dataDir, "\x91\x11\x10\x64", 3, 0x5a);
    const { rows, values, lines } = await salvaged([dataDir]);
    expect([Object.keys(rows.lease).length, values]).toEqual([1, { lock: "v" }]);
    expect(lines).toEqual(["lost: the TTL of lease 1122334455667788; it gets 3600 seconds, and keeps its keys"]);
  });
});

describe("the log over a damaged last row", () => {
  const history = [
    { leaseGrant: { id: 5n, ttl: 100 } },
    put("k-a", noise("old"), { lease: 5n }),
    put("k-a", noise("new")),
  ];
  const inTxn = (...puts) => ({
    txn: { success: puts.map(({ put: value }) => ({ request: { kind: "requestPut", value } })) },
  });
  const ofValue = (dataDir) => flipValue(dataDir, noise("new"));
  const ofHead = (dataDir) => flipAt(dataDir, "k-a\x10\x02\x18\x03", 5, 0x5a);

  test.each([
    ["ignore_lease", ofValue, put("k-a", "v", { ignoreLease: true })],
    ["ignore_value", ofHead, put("k-a", "", { ignoreValue: true })],
    ["ignore_value in a transaction", ofHead, inTxn(put("k-a", "", { ignoreValue: true }))],
    ["the end of the lease that it had before", ofHead, { leaseRevoke: { id: 5n } }],
  ])("lists the key after %s", async (_, spoil, request) => {
    const dataDir = await directory([...history, request], { applied: history.length });
    spoil(dataDir);
    expect((await salvaged([dataDir])).lines).toContainEqual(expect.stringMatching(/^uncertain: key "k-a"/));
  });

  test("lists a write that a lost alarm may have refused", async () => {
    const dataDir = await directory([{ alarm: { action: 1, memberId: 1n, alarm: 1 } }, put("a", "v")], { applied: 1 });
    destroyBlock(dataDir, 0);
    expect((await salvaged([dataDir])).lines).toContain('uncertain: key "a": entry 2 of the log depends on lost data');
  });
});

describe("the name in the damaged first row of a key", () => {
  const damaged = "the row of revision 2.0 is damaged";

  test.each([
    [[], [`lost: key "nb-1": ${damaged}; the name may be wrong`]],
    [
      [put("nb-1", "v")],
      [otherRevisions("nb-1"), `lost: an earlier value of key "nb-1": ${damaged}; the name may be wrong`],
    ],
    [
      [put("na-1", "v", { ignoreLease: true })],
      ['uncertain: key "na-1": entry 2 of the log depends on lost data', expect.stringMatching(/may be wrong$/)],
    ],
  ])("may be wrong, whatever the log does (%#)", async (tail, lines) => {
    const dataDir = await directory([put("na-1", noise("v")), ...tail], { applied: 1 });
    flipAt(dataDir, "na-1", 1, 0x03);
    expect((await salvaged([dataDir])).lines).toEqual(lines);
  });

  test("is right if one flipped bit in the value accounts for the damage", async () => {
    const dataDir = await directory([put("na-1", noise("v"))]);
    flipValue(dataDir, noise("v"));
    expect((await salvaged([dataDir])).lines).toEqual([`lost: key "na-1": ${damaged}`]);
  });
});

describe("lost blocks", () => {
  const requests = [
    ...auth,
    put("deleted", "v"),
    put("replaced", "old"),
    ...Array.from({ length: 400 }, (_, i) =>
      i === 150 ? del("deleted") : put(i === 160 ? "replaced" : `key${i}`, `${i}`),
    ),
  ];

  test("every key that a lost leaf may have changed is listed, and later keys are not", async () => {
    const dataDir = await directory(requests);
    destroyBlock(dataDir, keyTable, 1);
    const { values, lines } = await salvaged([dataDir]);
    expect(lines[0]).toMatch(/^lost: at least \d+ rows from revision 130 to revision 258/);
    const uncertain = lines.flatMap((line) => /^uncertain: key "(.*)"/.exec(line)?.[1] ?? []);
    expect(uncertain).toEqual(expect.arrayContaining(["deleted", "replaced", "key0"]));
    expect(uncertain).not.toContain("key399");
    expect(values.key399).toBe("399");
  });

  test("the leaves below a lost branch are found", async () => {
    const dataDir = await directory(requests);
    const { values } = await salvaged([dataDir]);
    destroyBlock(dataDir, keyTable);
    expect(await salvaged([dataDir])).toMatchObject({ values, lines: [expect.stringMatching(/^recovered: 402 rows/)] });
  });

  test("leaves that were kept only for a reader are not taken for those below a lost branch", async () => {
    const dataDir = await directory(requests);
    const { values } = await salvaged([dataDir]);
    const database = await env.openDatabase(`${dataDir}/member/lmdb-1`);
    const rows = [];
    database.scan(keyTable, bytes(""), undefined, (...row) => rows.push(row.map((part) => latin1FromBytes(part))) < 9);
    await commit(database, [[rows[8][0], "replaced"]], keyTable);
    database.pin();
    await commit(database, rows, keyTable);
    await database.close();
    destroyBlock(dataDir, keyTable);
    expect(await salvaged([dataDir])).toMatchObject({ values, lines: [expect.stringMatching(/^recovered: 402 rows/)] });
  });

  test("lost leaves come from a directory whose blocks are cut differently", async () => {
    const dataDir = await directory(requests, { applied: 400 });
    const other = await directory(requests, { commitEntries: 37 });
    const { values } = await salvaged([other]);
    for (const position of [1, 3]) destroyBlock(dataDir, keyTable, position);
    const outcome = await salvaged([dataDir, other]);
    expect(outcome.values).toEqual(values);
    expect(outcome.lines.join()).not.toMatch(/lost|uncertain/);
  });

  test("authentication stays on when its whole table is lost", async () => {
    const dataDir = await directory(requests);
    destroyBlock(dataDir, 1);
    const { rows, lines } = await salvaged([dataDir]);
    expect(rows.auth.authEnabled).toBe("\x01");
    expect(lines).toContain("uncertain: whether authentication was on; it is on in the snapshot");
  });

  test("without the applied index, what the log writes is uncertain, or another directory comes first", async () => {
    const history = [put("a", "1"), del("a"), ...auth];
    const dataDir = await directory(history, { applied: 1 });
    destroyBlock(dataDir, 9);
    const alone = await salvaged([dataDir], { rootPassword: bytes("secret") });
    expect(alone.lines).toContain('uncertain: key "a": entry 2 of the log may not have been applied');
    expect(alone.isAuthEnabled).toBe(true);
    const { values, lines } = await salvaged([dataDir, await directory(history)]);
    expect([values, lines]).toEqual([{}, [expect.stringContaining("is not the directory to start from")]]);
  });
});

describe("a damaged row whose entry is still in the log", () => {
  const inTxn = (...puts) => ({
    txn: { success: puts.map(({ put: value }) => ({ request: { kind: "requestPut", value } })) },
  });
  const history = [
    { leaseGrant: { id: 5n, ttl: 100 } },
    put("k-a", noise("old")),
    put("k-c", "of c"),
    inTxn(put("k-b", "of b"), put("k-a", noise("new"), { lease: 5n })),
    put("k-d", noise("first")),
  ];
  const values = { "k-a": noise("new"), "k-b": "of b", "k-c": "of c", "k-d": noise("first") };
  const recovered = expect.stringMatching(/^recovered: .*, from the log of /);

  describe.each([1, 2] as const)("in format %i", (format) => {
    test.each([
      ["a value", [], (dataDir) => flipValue(dataDir, noise("new"))],
      ["a compacted key's value", [{ compaction: { revision: 5 } }], (dataDir) => flipValue(dataDir, noise("new"))],
      ["a name", [], (dataDir) => flipAt(dataDir, "k-a\x10\x02\x18\x04", 2, 0x5a)],
      ["a version", [], (dataDir) => flipAt(dataDir, "k-a\x10\x02\x18\x04", 8, 0x5a)],
      ["a new key's name", [], (dataDir) => flipAt(dataDir, "k-d\x10", 1, 0x5a)],
    ])("comes back from a log without its beginning: %s", async (_, tail, spoil) => {
      const dataDir = await directory([...history, ...tail], { format, purged: 2 });
      spoil(dataDir);
      const outcome = await salvaged([dataDir]);
      expect([outcome.values, outcome.lines]).toEqual([values, [recovered]]);
    });
  });

  test("comes back from the log of a directory without a database", async () => {
    const [dataDir, other] = [await directory(history), await directory(history, { purged: 2 })];
    flipValue(dataDir, noise("new"));
    rmSync(`${other}/member/lmdb-1`, { recursive: true });
    expect((await salvaged([dataDir, other])).values).toEqual(values);
  });

  test("is not replaced by another put of its key", async () => {
    const dataDir = await directory([...history, { txn: { failure: inTxn(put("k-a", noise("x"))).txn.success } }], {
      purged: 4,
    });
    flipValue(dataDir, noise("new"));
    expect((await salvaged([dataDir])).lines).toEqual(['lost: key "k-a": the row of revision 4.1 is damaged']);
  });

  test("a lost block comes back from a log that begins before it, and its keys are uncertain", async () => {
    const requests = Array.from({ length: 400 }, (_, i) =>
      i % 7 === 6 ? del(`k${(i - 1) % 200}`) : put(`k${i % 200}`, `v${i}`),
    );
    const dataDir = await directory([...auth, ...requests, { compaction: { revision: 3 } }], { purged: 50 });
    const truth = await salvaged([dataDir]);
    destroyBlock(dataDir, keyTable, 2);
    const outcome = await salvaged([dataDir]);
    expect({ ...outcome, lines: [] }).toEqual(truth);
    // The block has the rows of the requests 256 to 383. Later rows make their keys certain again.
    const keys = requests.map((request) => latin1FromBytes((request.put ?? request.deleteRange).key));
    const written = keys.slice(256, 384).filter((key) => !keys.includes(key, 384));
    const listed = outcome.lines.map((line) => /^uncertain: key "(.*)": .*same checksum$/.exec(line)?.[1]);
    expect(listed.toSorted()).toEqual([...new Set(written)].toSorted());
  });

  test("rows of a lost block that another directory has intact stay certain", async () => {
    const requests = Array.from({ length: 300 }, (_, i) => put(`k${i}`, `${i}`));
    const dataDir = await directory(requests);
    const lagging = await directory(requests.slice(0, 254));
    const outvoted = await directory(requests);
    await outvote(outvoted);
    destroyBlock(dataDir, keyTable, 1);
    const { keys, lines } = await salvaged([dataDir, lagging, outvoted]);
    const listed = lines.flatMap((line) => /^uncertain: key "(.*)"/.exec(line)?.[1] ?? []);
    expect([keys, listed]).toEqual([300, ["k254", "k255"]]);
  });

  test.each([
    ["authUsers", 'user "alice"'],
    ["lease", "lease 5"],
  ] as const)("a lost block of %s that only an outvoted directory has is uncertain", async (table, name) => {
    const [dataDir, other] = [await directory([...history, ...auth]), await directory([...history, ...auth])];
    const { rows } = await salvaged([dataDir]);
    await outvote(other);
    destroyBlock(dataDir, tableNames.indexOf(table));
    const outcome = await salvaged([dataDir, other]);
    expect(outcome.rows).toEqual(rows);
    expect(outcome.lines).toContainEqual(expect.stringMatching(`^uncertain: ${name}: .*same checksum`));
  });

  test("stays lost if the log cannot be listed", async () => {
    const dataDir = await directory(history, { purged: 0 });
    flipValue(dataDir, noise("new"));
    const list = env.disk.list.bind(env.disk);
    const failing = vi
      .spyOn(env.disk, "list")
      .mockImplementation((path) =>
        path.endsWith("/wal") ? Promise.reject(new DiskError("list", path, "EIO")) : list(path),
      );
    onTestFinished(() => failing.mockRestore());
    const outcome = await salvaged([dataDir]);
    expect(outcome.values["k-d"]).toBe(values["k-d"]);
    expect(outcome.lines).toContain('lost: key "k-a": the row of revision 4.1 is damaged');
  });

  test("a lost block stays lost, with a warning, if there is no space to apply the log again", async () => {
    const dataDir = await directory([...history, ...auth], { purged: 0 });
    destroyBlock(dataDir, tableNames.indexOf("lease"));
    const open = env.openDatabase.bind(env);
    const failing = vi
      .spyOn(env, "openDatabase")
      .mockImplementation((path) => (path.endsWith("/replayed") ? Promise.reject(new Error("no space")) : open(path)));
    onTestFinished(() => failing.mockRestore());
    const outcome = await salvaged([dataDir]);
    expect(outcome.values).toEqual(values);
    expect(outcome.lines).toContain(`warning: the log of ${dataDir} could not be applied again: no space`);
    expect(outcome.lines).toContainEqual(expect.stringMatching(/^lost: .*lease/));
  });

  test.each(["key", "authUsers", "lease"] as const)("a whole log brings back a lost block of %s", async (table) => {
    const requests = [...history, { compaction: { revision: 5 } }, put("gone", "v"), del("gone"), ...auth];
    const dataDir = await directory(requests, { purged: 0 });
    const truth = await salvaged([dataDir]);
    destroyBlock(dataDir, tableNames.indexOf(table));
    expect(await salvaged([dataDir])).toEqual({ ...truth, lines: [recovered] });
  });
});

describe("values that hold their own CRC-32C", () => {
  const [written, refused] = [withCrc(noise("written")), withCrc(noise("refused"))];
  const create = (value) => ({
    txn: {
      compare: [{ key: bytes("k"), target: 1, targetUnion: { kind: "createRevision", value: 0 } }],
      success: [{ request: { kind: "requestPut", value: put("k", value).put } }],
    },
  });
  const history = [put("a", "1"), create(written), create(refused)];
  const spoil = (dataDir, count) => {
    for (let at = 0; at < count; at++) flipAt(dataDir, written.slice(0, 16), 600 + at, 0x5a);
  };
  const recovered = [expect.stringMatching(/^recovered: /)];
  const uncertain = [expect.stringMatching(/^uncertain: key "k": .*same checksum/)];

  describe.each([1, 2] as const)("in format %i", (format) => {
    test.each([
      ["a whole log decides", 0, 50, written, recovered],
      ["a row with one damaged byte decides", 1, 1, written, recovered],
      ["the more similar value is uncertain", 1, 50, written, uncertain],
      ["the only value in the log is uncertain", 2, 1, refused, uncertain],
    ])("%s", async (_, purged, count, k, lines) => {
      const dataDir = await directory(history, { format, purged });
      spoil(dataDir, count);
      expect(await salvaged([dataDir])).toMatchObject({ values: { k }, lines });
    });
  });

  test("the log of a restored cluster does not decide, although it begins at index 1", async () => {
    const options = { founders: [{ id: 1n, json: "{}" }], secondTermFrom: 2, purged: 0 };
    const dataDir = await directory([create(written)], options);
    const restored = await directory([create(refused)], { ...options, isRestored: true });
    rmSync(`${restored}/member/lmdb-1`, { recursive: true });
    rmSync(`${dataDir}/member/wal`, { recursive: true });
    spoil(dataDir, 1);
    expect((await salvaged([dataDir, restored])).lines).toContainEqual(uncertain[0]);
  });

  test("the written value is found before many refused ones", async () => {
    const dataDir = await directory([...history, ...Array(600).fill(create(refused))], { purged: 1 });
    spoil(dataDir, 1);
    expect(await salvaged([dataDir])).toMatchObject({ values: { k: written }, lines: recovered });
  });

  test("a header and padding do not hide the CRC", async () => {
    const dataDir = await directory(
      [written, refused].map((value) => create(`head${value}\n`)),
      { purged: 1 },
    );
    spoil(dataDir, 1);
    expect((await salvaged([dataDir])).lines).toEqual(uncertain);
  });

  test.each([
    ["the log begins after its put", { purged: 2 }],
    ["the log has both puts", { purged: 1 }],
  ])("a value with a long header before its record is uncertain if %s", async (_, options) => {
    const requests = [put("a", "1"), ...[written, refused].map((record) => create(noise("header", 128) + record))];
    const dataDir = await directory(requests, options);
    spoil(dataDir, 20);
    expect((await salvaged([dataDir])).lines).toEqual(uncertain);
  });

  /** The CRC is neither near the value's beginning nor at its end. */
  const framed = (record) => `${noise("header", 128)}${record}trailer`;

  test.each([
    ["at its end", (record) => noise("header", 128) + record],
    ["in its middle", framed],
  ])("a refused value with its CRC %s is uncertain although the put before it was repeated too", async (_, frame) => {
    const requests = [written, refused].flatMap((record) => [put("a", "1"), create(frame(record))]);
    const dataDir = await directory(requests, { purged: 2 });
    spoil(dataDir, 20);
    expect(await salvaged([dataDir])).toMatchObject({ values: { k: frame(refused) }, lines: uncertain });
  });

  test("an ordinary value from a part of the log is kept, and is uncertain too", async () => {
    const k = noise("written");
    const dataDir = await directory([put("a", "1"), put("b", "1"), create(k)], { purged: 1 });
    spoil(dataDir, 20);
    expect(await salvaged([dataDir])).toMatchObject({ values: { k }, lines: uncertain });
  });

  test("a key is not replaced by another one with the same checksum", async () => {
    const requests = [put(withCrc("k1"), written), put(withCrc("k2"), written, { ignoreLease: true })];
    const dataDir = await directory(requests, { purged: 1 });
    spoil(dataDir, 1);
    const { values, lines } = await salvaged([dataDir]);
    expect([values, lines]).toEqual([{ [withCrc("k1")]: written }, recovered]);
  });

  test.each([
    ["at its end", withCrc],
    ["in its middle", (name) => framed(withCrc(name))],
  ])("a lost block's value with its CRC %s is uncertain if the log begins with a repeated put", async (_, valueFor) => {
    const round = (name) => [put("start", "v"), put("k", valueFor(name))];
    const filler = Array.from({ length: 127 }, (_, i) => put(`f${i}`, "v"));
    const alarm = { alarm: { action: 1, memberId: 1n, alarm: 1 } };
    const requests = [...filler, ...round("A"), alarm, ...round("B"), { alarm: { ...alarm.alarm, action: 2 } }];
    const dataDir = await directory(requests, { purged: 1 });
    destroyBlock(dataDir, keyTable, 1);
    expect(await salvaged([dataDir])).toMatchObject({ values: { k: valueFor("B") }, lines: uncertain });
  });

  test("an outvoted directory's value is uncertain wherever its CRC is", async () => {
    const [dataDir, other] = await Promise.all([written, refused].map((each) => directory([put("k", framed(each))])));
    await outvote(other);
    spoil(dataDir, 1);
    expect((await salvaged([dataDir, other])).lines).toContainEqual(uncertain[0]);
  });

  test("directories that differ in them have different histories, and an outvoted one proves nothing", async () => {
    const [dataDir, other] = [await directory([put("k", written)]), await directory([put("k", refused)])];
    await expect(salvaged([dataDir, other])).rejects.toThrow("have different histories");
    await outvote(other);
    spoil(dataDir, 1);
    expect((await salvaged([dataDir, other])).lines).toContainEqual(uncertain[0]);
  });
});

describe("versions and revisions after a loss", () => {
  const history = [
    { leaseGrant: { id: 5n, ttl: 100 } },
    put("k-a", noise("old")),
    put("k-a", noise("new"), { lease: 5n }),
  ];
  const ofValue = (dataDir) => flipValue(dataDir, noise("new"));
  const ofHead = (offset) => (dataDir) => flipAt(dataDir, "k-a\x10\x02\x18\x03", offset, 0x5a);

  test.each([
    ["a lost value", ofValue, [put("k-a", "v"), put("b", "v")], []],
    ["a damaged version", ofHead(8), [put("k-a", "v"), put("b", "v")], ["k-a"]],
    ["an unreadable row", ofHead(5), [put("k-a", "v"), put("b", "v"), del("b")], ["k-a"]],
    ["the end of a lost key's lease", ofValue, [{ leaseRevoke: { id: 5n } }, put("b", "v")], ["b"]],
    ["a lost last block", (dataDir) => destroyBlock(dataDir, keyTable), [put("b", "v")], ["b"]],
  ])("are listed where they differ after %s", async (_, spoil, tail, keys) => {
    const dataDir = await directory([...history, ...tail], { applied: history.length });
    const truth = await salvaged([dataDir]);
    spoil(dataDir);
    const { values, revisions, lines } = await salvaged([dataDir]);
    expect(Object.keys(values).filter((key) => revisions[key] !== truth.revisions[key])).toEqual(keys);
    expect(lines.filter((line) => line.startsWith("uncertain"))).toEqual(keys.map(otherRevisions));
  });
});

test("a damaged log is a loss, unless most directories have an intact one", async () => {
  const history = [put("a", "1"), put("a", "second value"), ...Array.from({ length: 50 }, () => put("b", noise("b")))];
  const dataDir = await directory(history, { applied: 1 });
  rmSync(`${dataDir}/member/wal`, { recursive: true });
  expect((await salvaged([dataDir])).lines).toEqual([expect.stringMatching(/^lost: possibly the latest writes/)]);
  const all = await salvaged([
    dataDir,
    await directory(history, { applied: 1 }),
    await directory(history, { applied: 1 }),
  ]);
  expect([all.values.a, all.lines]).toEqual(["second value", [expect.stringMatching(/^warning: the log of/)]]);
});

test("a flipped bit in the last write of the log is reported", async () => {
  const dataDir = await directory([put("a", "1"), put("a", "second value")], { applied: 1 });
  const segment = `${dataDir}/member/wal/${readdirSync(`${dataDir}/member/wal`).find((name) => name.endsWith(".wal"))}`;
  writeFileSync(segment, readFileSync(segment, "latin1").replace("second", "secoNd"), "latin1");
  expect((await salvaged([dataDir])).lines).toEqual([expect.stringMatching(/latest writes|after index 1 of the log/)]);
});

describe("a database without checksums", () => {
  async function unchecked() {
    const keys = Array.from({ length: 100 }, (_, i) => put(`key${i}`, `value ${i} ${".".repeat(200)}`));
    const dataDir = await directory([...auth, ...keys, del("key0"), ...keys.slice(1)], { format: 1 });
    flipAt(dataDir, "checksums", 0, 0x01);
    return dataDir;
  }
  const wipePages = (dataDir, text) =>
    damage(dataDir, (file) => {
      for (let at = file.indexOf(text); at >= 0; at = file.indexOf(text)) file.fill(0, at & ~4095, (at | 4095) + 1);
    });

  test.each([
    ["a flipped bit", (dataDir) => flipAt(dataDir, "authEnabled", 11, 0x01)],
    ["a flipped bit in the row's name", (dataDir) => flipAt(dataDir, "authEnabled", 5, 0x01)],
    ["a lost page", (dataDir) => wipePages(dataDir, "authEnabled")],
  ])("keeps authentication on after %s", async (_name, spoil) => {
    const dataDir = await unchecked();
    spoil(dataDir);
    const { rows, lines } = await salvaged([dataDir]);
    expect(rows.auth.authEnabled).toBe("\x01");
    expect(lines).toContainEqual(expect.stringMatching(/^warning: .* has rows without checksums/));
  });

  test.each([
    ["a lost page", (dataDir) => wipePages(dataDir, "t\x0a\x04key0")],
    ["a tombstone with another name", (dataDir) => flipAt(dataDir, "t\x0a\x04key0", 3, 0x01)],
  ])("lists the key that %s brings back", async (_name, spoil) => {
    const dataDir = await unchecked();
    spoil(dataDir);
    expect((await salvaged([dataDir])).lines).toContainEqual(expect.stringMatching(/^uncertain: key "key0"/));
  });
});

test("an outvoted directory does not decide, another cluster is refused, and so is a running member", async () => {
  const [outvoted, other] = [await directory([put("a", "wrong")]), await directory([put("a", "right")])];
  rmSync(`${outvoted}/member/wal`, { recursive: true });
  await outvote(outvoted);
  expect((await salvaged([outvoted, other])).values).toEqual({ a: "right" });
  await expect(salvaged([other, await directory([], { clusterId: 8n })])).rejects.toThrow("is of cluster 8");
  const lock = await env.disk.lock(`${other}/member/LOCK`);
  await expect(salvaged([outvoted, other])).rejects.toThrow("in use by another process");
  await lock.release();
});

test("the CORRUPT alarm does not reach the new cluster", async () => {
  const dataDir = await directory([put("a", "1"), { alarm: { action: 1, memberId: 1n, alarm: 2 } }]);
  const { rows, lines } = await salvaged([dataDir]);
  expect([rows.alarm, lines]).toEqual([{}, [expect.stringContaining("a CORRUPT alarm names its member")]]);
});

test("a flipped bit in the root of the trees loses nothing", async () => {
  const dataDir = await directory([put("a", "1"), put("b", "2")]);
  rmSync(`${dataDir}/member/wal`, { recursive: true });
  const file = env.openRawFile(`${dataDir}/member/lmdb-1`);
  const root = file.get("root", rootKey);
  file.close();
  const { lines } = await salvaged([dataDir]);
  flipAt(dataDir, root, 9, 0x10);
  expect(await salvaged([dataDir])).toMatchObject({ values: { a: "1", b: "2" }, lines });
});
