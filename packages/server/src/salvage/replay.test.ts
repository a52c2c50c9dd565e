import { bytesFromLatin1 as bytes } from "@etcd-ts/api";
import { EntryType } from "@etcd-ts/raft";
import { expect, test, vi } from "vitest";
import { putsOf, replay, reportUnapplied } from "./replay.js";
import { del, put } from "./testing/requests.js";
import { collector, entriesOf } from "./testing/rows.js";

const range = (key, end = "") => ({ key: bytes(key), rangeEnd: bytes(end) });
const op = (kind, value) => ({ request: { kind, value } });
const putOp = (key, more = {}) => op("requestPut", put(key, "", more).put);
/** Puts "x" if a comparison of the range holds. */
const comparing = (key, end = "") => ({ txn: { compare: [range(key, end)], success: [putOp("x")] } });

/** By default, key "k" is lost. Only the key "gone" does not exist afterwards. */
async function replayed(entries, { outcome, ...flaws } = {}) {
  const { lines, report } = collector();
  const machine = { apply: vi.fn(() => outcome), sealEntry: vi.fn() };
  const mvcc = { view: () => ({ locate: (key) => (key === "gone" ? undefined : {}) }) };
  const all = { isGeneral: false, hasLostState: false, keys: ["k"], versions: new Set(), ...flaws };
  const mayHaveAuth = await replay({ backend: {}, machine, mvcc }, entries, all, report);
  const subjects = lines.map((line) => line.replace(/^uncertain: |: entry.*| and revisions.*/g, ""));
  return { machine, mayHaveAuth, subjects };
}

test.each([
  ["plain writes of a lost key", [put("k", ""), del("k"), put("y", "")], {}, []],
  ["a put that keeps a lost value", [put("k", "", { ignoreValue: true })], {}, ["key k"]],
  [
    "a transaction that keeps a lost lease",
    [{ txn: { failure: [putOp("y", { ignoreLease: true }), putOp("k", { ignoreLease: true })] } }],
    {},
    ["key y", "key k"],
  ],
  ["a comparison of a lost key", [comparing("k")], { keys: ["a", "k"] }, ["key x"]],
  ["comparisons of other keys", [comparing("j"), comparing("a", "k"), comparing("l", "\0")], {}, []],
  ["a comparison of a range with a lost key", [comparing("k", "l")], {}, ["key x"]],
  ["a comparison of all keys", [comparing("a", "\0")], {}, ["key x"]],
  [
    "a nested comparison",
    [
      {
        txn: {
          success: [{}, op("requestRange", range("r")), op("requestTxn", comparing("k").txn)],
          failure: [op("requestDeleteRange", range("a", "c"))],
        },
      },
    ],
    {},
    ["key x", "the keys from a to c"],
  ],
  [
    "a put after a doubtful entry",
    [comparing("k"), put("y", ""), put("gone", "")],
    {},
    ["key x", "key y: its version"],
  ],
  ["a put after a revoked lease", [{ leaseRevoke: { id: 1n } }, put("y", "")], {}, ["key y: its version"]],
  ["a revoked lease without any loss", [{ leaseRevoke: { id: 1n } }, put("y", "")], { keys: [] }, []],
  ["a put that continues a doubtful version", [put("k", "")], { versions: new Set("k") }, ["key k: its version"]],
  ["any comparison beside unknown rows", [put("x", ""), comparing("j")], { isGeneral: true, keys: [] }, ["key x"]],
  [
    "a plain deletion beside unknown rows",
    [{ txn: { success: [op("requestDeleteRange", range("a"))] } }],
    { isGeneral: true },
    [],
  ],
  ["a refusal beside unknown rows", [del("x")], { isGeneral: true, outcome: { kind: "refused" } }, ["key x"]],
  ["any write beside lost permissions", [del("x")], { hasLostState: true }, ["key x"]],
])("what is uncertain after %s", async (_, requests, flaws, subjects) => {
  expect(await replayed(entriesOf(requests), flaws)).toMatchObject({ subjects, mayHaveAuth: false });
});

test("each change of leases, users and roles is uncertain beside lost permissions", async () => {
  const names = [
    ...["leaseGrant", "leaseRevoke", "authEnable"],
    ...["Add", "Delete", "ChangePassword", "GrantRole", "RevokeRole"].map((verb) => `authUser${verb}`),
    ...["Add", "Delete", "GrantPermission", "RevokePermission"].map((verb) => `authRole${verb}`),
  ];
  const { subjects } = await replayed(entriesOf(names.map((name) => ({ [name]: {} }))), { hasLostState: true });
  expect(subjects).toEqual(names.map((name) => `the effect of ${name}`));
});

test.each(["authEnable", "authDisable"])(
  "%s leaves authentication in doubt only if it may have been refused",
  async (name) => {
    for (const hasLostState of [true, false]) {
      expect((await replayed(entriesOf([{ [name]: {} }]), { hasLostState })).mayHaveAuth).toBe(hasLostState);
    }
  },
);

const confChange = { ...entriesOf([del("y")])[0], type: EntryType.confChange, term: 2 };

test("requests are applied, and a change of the members only advances the index", async () => {
  const [entry] = entriesOf([del("x")]);
  const { machine } = await replayed([confChange, entry]);
  expect(machine.sealEntry.mock.calls).toEqual([[1, 2]]);
  expect(machine.apply.mock.calls).toMatchObject([[entry, { shouldApply: true }, Number.POSITIVE_INFINITY]]);
});

test("requests that may not have been applied are uncertain, and may have turned authentication on", () => {
  const { lines, report } = collector();
  expect(reportUnapplied([confChange, ...entriesOf([del("x")])], report)).toBe(false);
  expect(lines).toEqual(["uncertain: key x: entry 1 of the log may not have been applied"]);
  expect(reportUnapplied(entriesOf([{ authEnable: {} }, del("x")]), report)).toBe(true);
});

test("neither a change of the members nor an entry that cannot be decoded has puts", () => {
  expect([confChange, { type: EntryType.normal, data: Uint8Array.of(0xff) }].flatMap(putsOf)).toEqual([]);
});

test("a replay waits for a congested database", async () => {
  const backend = { isCongested: true, whenRelieved: vi.fn() };
  await replay({ backend, machine: { apply() {} } }, entriesOf([del("x")]), { keys: [] });
  expect(backend.whenRelieved).toHaveBeenCalledOnce();
});
