/** The console never changes bytes that the user did not change. Needs Chromium: see `desk.ts`. */

import { readFileSync } from "node:fs";
import fc from "fast-check";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { Desk, downloaded } from "./desk.js";

let desk: Desk;
let page: Page;

beforeAll(async () => {
  desk = await Desk.start();
  page = await desk.open();
});

afterEach(() => expect(desk.complaints).toEqual([]));
afterAll(() => desk.close());

const click = (name: string | RegExp) => page.getByRole("button", { name, exact: true }).click();
const go = (address: string) => page.evaluate(`location.hash = ${JSON.stringify(address)}`);
const valueField = () => page.getByLabel("Value", { exact: true });

async function stored(key: string | Uint8Array) {
  const [kv] = (await desk.other.client.kv.get(key)).kvs;
  return kv && { value: Buffer.from(kv.value), version: kv.version, lease: kv.lease };
}

async function openKey(key: string, value: string | Uint8Array) {
  await desk.other.client.kv.put(key, value);
  await go(`#/key/${key}`);
  await page.getByRole("heading", { name: key, exact: true }).waitFor();
  await page.locator(".facts").waitFor();
}

async function write() {
  await click("Write");
  await page.locator(".editor").waitFor({ state: "detached" });
}

async function chooseFile(content: string | Buffer) {
  const file = { name: "keys.json", mimeType: "application/json", buffer: Buffer.from(content) };
  await page.getByLabel("File of keys").setInputFiles(file);
}

const texts = fc
  .array(fc.oneof(fc.constantFrom("\r\n", "\n", "\r", " ", "\t", "\ufeff"), fc.string({ unit: "grapheme" })), {
    minLength: 4,
  })
  .map((parts) => Buffer.from(parts.join("")));
const jsonLines = fc.json().map((json) => Buffer.from(`{"padding": "more than forty characters", "json": ${json}}\n`));
const binaries = fc.uint8Array({ size: "medium" }).map((bytes) => Buffer.from([0, 0xff, ...bytes]));
/** Of each kind. Set CONSOLE_SAMPLES for a longer run. */
const numRuns = Number(process.env["CONSOLE_SAMPLES"] ?? 2);
const samples = (kinds: readonly fc.Arbitrary<Buffer>[], count = numRuns) =>
  kinds.flatMap((kind) => fc.sample(kind, { seed: 43, numRuns: count }));
const kubernetes = new URL("../../packages/console/src/values/testdata/kubernetes.json", import.meta.url);
const object = Buffer.from(JSON.parse(readFileSync(kubernetes, "utf8"))[0].stored, "base64");

test("an empty cluster offers Import, which writes the right value or names the cause and line", async () => {
  await click("Import");
  await chooseFile(Buffer.from('{"keys":[\n{"key":"a","value":"caf\xe9"}]}', "latin1"));
  await page.getByText("Line 2: The file is neither UTF-8 nor UTF-16").waitFor();
  await chooseFile('{"header":{},"kvs":[{"key":"YQ==","version":1}],"count":1}');
  await page.getByText("as in the output of --keys-only").waitFor();
  await chooseFile('{"keys":[{"key":"a","value":{"port": 80}},{"key":"b","value":9007199254740993}]}');
  await click("Write 2 keys");
  await page.getByText("2 keys written.").waitFor();
  await click("Close");
  expect([String((await stored("a"))?.value), String((await stored("b"))?.value)]).toEqual([
    '{"port":80}',
    "9007199254740993",
  ]);
});

test("for random text, saving changes nothing, and typing one character changes one byte", async () => {
  const mixed = Buffer.from("\ufeff \u00a0\u2028\uffff\t\r\n\n\r  } \r\r\n");
  for (const [index, value] of [mixed, ...samples([texts, jsonLines])].entries()) {
    const key = `edit-${index}`;
    await openKey(key, value);
    for (const typed of ["", "x"]) {
      await click("Edit");
      // The last line and a line ending are removed and restored, which must leave no trace.
      const keys = ["Control+End", "Shift+ArrowUp", "Delete", "Control+z", "Control+Home"];
      for (const each of keys) await page.locator(".cm-content").press(each);
      await page.keyboard.type(typed);
      await page.keyboard.press("Control+Enter");
      await page.getByText(typed === "" ? "No difference." : "first difference at offset").waitFor();
      await write();
      expect(await stored(key)).toMatchObject({
        value: Buffer.concat([Buffer.from(typed), value]),
        version: typed === "" ? 2 : 3,
      });
      await page.locator(".just-changed").waitFor();
    }
  }
});

test("a Kubernetes object is shown as YAML, and so is its difference", async () => {
  await openKey("pod", object);
  await page.locator(".value-text", { hasText: "kind: Pod" }).waitFor();
  await desk.other.client.kv.delete("pod");
  await click("Restore…");
  await page.locator(".diff", { hasText: "kind: Pod" }).waitFor();
  await write();
  expect((await stored("pod"))?.value).toEqual(object);
});

test("for random bytes, a deleted key and an old revision are restored exactly", async () => {
  for (const [index, value] of [
    Buffer.from([0, 0xff, 1]),
    object,
    ...samples([texts, binaries], numRuns / 2),
  ].entries()) {
    const key = `restore-${index}`;
    await openKey(key, value);
    await desk.other.client.kv.delete(key);
    await click("Restore…");
    await page.getByText(`no key → ${value.length.toLocaleString("en")} byte`).waitFor();
    await write();
    expect((await stored(key))?.value).toEqual(value);

    await desk.other.client.kv.put(key, "replaced");
    await page.locator(".value-text", { hasText: "replaced" }).waitFor();
    await click("History");
    await click(/Created/);
    await click("Restore this…");
    await write();
    expect(await stored(key)).toMatchObject({ value, version: 3 });
  }
});

test("for random keys and values, export and import change nothing, leases included", async () => {
  const { kv, lease } = desk.other.client;
  const [kept, revoked] = [await lease.grant(600), await lease.grant(700)];
  const values = [Buffer.alloc(0), object, ...samples([texts, jsonLines, binaries], 10 * numRuns)];
  const keys = values.map((_, index) =>
    Buffer.concat([Buffer.from(`file/${index}/`), values.at(-index)?.subarray(0, 20) ?? object]),
  );
  const leases = [kept.id, revoked.id];
  await Promise.all(keys.map((key, index) => kv.put(key, values[index] ?? "", { lease: leases[index] ?? 0n })));
  await go("#/folder/file/");
  await page.getByRole("heading", { name: "file/" }).waitFor();
  const file = await downloaded(page, () => click("Export"));
  await kv.delete("file/", { prefix: true });
  await lease.revoke(revoked.id);

  await click("Import");
  await chooseFile(file);
  await page.getByText("1 skipped.").waitFor();
  await page.getByLabel("Grant a new lease").check();
  await click(`Write ${keys.length} keys`);
  await page.getByText("keys written.").waitFor();
  await click("Close");
  const found = await Promise.all(keys.map(stored));
  expect(found.map((entry) => entry?.value)).toEqual(values);
  expect(found.map((entry) => entry?.lease)).toEqual([kept.id, expect.any(BigInt), ...keys.slice(2).map(() => 0n)]);
  expect(await lease.timeToLive(found[1]?.lease ?? 0n)).toMatchObject({ grantedTtl: 700 });
});

test("a folder is restored to an earlier revision after a preview", async () => {
  const { kv } = desk.other.client;
  await kv.put("undo/changed", "old\r\n");
  const { header } = await kv.put("undo/deleted", object);
  await kv.delete("undo/deleted");
  for (const key of ["undo/changed", "undo/created", "undone"]) await kv.put(key, "new");
  await go(`#/folder/undo/?at=${header?.revision}`);
  await click("Restore to this revision…");
  await page.getByText("1 to create, 1 to change, 1 to delete.").waitFor();
  await click("Restore 3 keys");
  await page.getByText("3 keys restored.").waitFor();
  await click("Close");
  const found = await Promise.all(["undo/changed", "undo/deleted", "undo/created", "undone"].map(stored));
  expect(found.map((entry) => entry?.value)).toEqual([Buffer.from("old\r\n"), object, undefined, Buffer.from("new")]);
});

test("fields keep what is typed", async () => {
  await go("#/new/ttl");
  await page.getByLabel("Expires after").check();
  await page.getByLabel("seconds").clear();
  await page.getByLabel("seconds").pressSequentially("300");
  await click("Review change");
  await write();
  expect(await desk.other.client.lease.timeToLive((await stored("ttl"))?.lease ?? 0n)).toMatchObject({
    grantedTtl: 300,
  });

  await go("#/live/");
  await page.getByText("No changes so far").waitFor();
  await page.getByLabel("Key prefix").pressSequentially("a ");
  await expect
    .poll(
      async () => {
        await desk.other.client.kv.put("a b", "x");
        return page.url().includes("x20") && (await page.locator(".change").count()) > 0;
      },
      { timeout: 15_000 },
    )
    .toBe(true);
  expect(await page.getByLabel("Key prefix").inputValue()).toBe("a ");
});

test("keys that differ by a space, or end with the separator, can be told apart", async () => {
  for (const key of ["0/", "0/a", "0/a ", "0/ a"]) await desk.other.client.kv.put(key, "x");
  await go("#/key/0/");
  await page.getByText("This is a key whose name ends with “/”").waitFor();
  await page.getByRole("treeitem", { name: "\\x20a" }).waitFor();
  expect((await page.getByRole("treeitem").allTextContents()).slice(0, 5)).toEqual([
    "0/4",
    "0/key",
    "\\x20a",
    "a",
    "a\\x20",
  ]);
});

test("the holder of a lock is found among 58 leases, wherever its lease is listed", async () => {
  const { kv, lease } = desk.other.client;
  // Leases are listed by expiry or in the order of their grants; the holders' leases come last either way.
  const first = await lease.grant(100);
  await Promise.all(Array.from({ length: 55 }, () => lease.grant(1000)));
  const [holder, waiter] = [await lease.grant(2000), await lease.grant(2000)];
  for (const [name, { id }, value] of [
    ["one", holder, "holder"],
    ["one", first, "waiter"],
    ["two", holder, "holder"],
    ["two", waiter, "waiter"],
  ] as const) {
    await kv.put(`${name}/${id.toString(16)}`, value, { lease: id });
  }
  await go("#/leases");
  for (const name of [/^one /, /^two /]) {
    await page.getByRole("row", { name }).waitFor();
    expect(await page.getByRole("row", { name }).getByRole("cell").allTextContents()).toEqual([
      "holder",
      "waiter",
      "Revoke",
    ]);
  }
});

test("eight tabs all see changes and can write", async () => {
  await openKey("tabs", "before");
  const tabs = [];
  for (let count = 1; count < 8; count++) {
    const tab = await page.context().newPage();
    await tab.goto(page.url());
    await tab.locator(".value-text", { hasText: "before" }).waitFor();
    tabs.push(tab);
  }
  await page.bringToFront();
  await click("Edit");
  await valueField().fill("after");
  await click("Review change");
  await write();
  for (const tab of [page, ...tabs]) await tab.locator(".value-text", { hasText: "after" }).waitFor();
  await Promise.all(tabs.map((tab) => tab.close()));
});

test("a write that is no longer waited for is shown as unknown, even after the editor is closed", async () => {
  await openKey("held", "before");
  await click("Edit");
  await valueField().fill("after");
  await click("Review change");
  await page.route("**/v3/kv/txn", () => undefined, { times: 1 });
  const aborted = page.waitForEvent("requestfailed", (request) => request.url().endsWith("/kv/txn"));
  await Promise.all([page.waitForRequest("**/v3/kv/txn"), click("Write")]);
  await click("Stop waiting");
  await aborted;
  await page.locator(".editor").getByText("Outcome unknown").waitFor();
  await click("Cancel");
  await page.locator(".banners").getByText("Outcome unknown").waitFor();
  expect(String((await stored("held"))?.value)).toBe("before");
});
