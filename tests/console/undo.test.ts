/** What was changed or deleted can be brought back, and pages say when they are not live. Needs Chromium: see `desk.ts`. */

import { op } from "@etcd-ts/client";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { Desk, screenshot, shownOutcome } from "./desk.js";

let desk: Desk;
let page: Page;

beforeAll(async () => {
  desk = await Desk.start(["--max-txn-ops=64"]);
});

afterEach(async () => {
  await page.context().close();
  expect(desk.complaints).toEqual([]);
});
afterAll(() => desk.close());

const button = (name: string) => page.getByRole("button", { name, exact: true });
const click = (name: string) => button(name).click();
const shown = (text: string | RegExp) => page.getByText(text).filter({ visible: true }).waitFor();
const outcome = (text: string) => expect.poll(() => shownOutcome(page), { timeout: 15_000 }).toContain(text);
const put = (key: string, value: string, lease = 0n) => desk.other.client.kv.put(key, value, { lease });
const stored = async (key: string) => (await desk.other.keyspace("").get(key))?.value;

async function open(address: string) {
  page = await desk.open(address, { viewport: { width: 1280, height: 800 } });
}

test("a key that was written before a compaction and deleted after it is restored from History", async () => {
  const { kv } = desk.other.client;
  await put("kept", "first");
  await put("kept", "second");
  await kv.compact((await put("other", "")).header.revision);
  await kv.delete("kept");
  await open("#/key/kept");
  await click("History");
  await page.getByRole("button", { name: /Changed/ }).click();
  await shown("The previous version has been compacted");
  await shown("Earlier revisions have been compacted.");
  expect(await page.getByText("no key").count()).toBe(0);
  await page.getByRole("button", { name: /Deleted/ }).click();
  await click("Restore the deleted value…");
  await click("Write");
  await outcome("Saved.");
  expect(await stored("kept")).toBe("second");
});

test("after a lost connection, a deleted key is restored to its last value", async () => {
  await put("lost", "first");
  await open("#/cluster");
  await page.route("**/v3/watch", (route) => route.abort());
  await page.evaluate('location.hash = "#/key/lost"');
  await shown("Not live: the watch on this key was interrupted");
  await put("lost", "last");
  await desk.other.client.kv.delete("lost");
  await page.unrouteAll();
  await click("Restore…");
  await click("Write");
  await outcome("Saved.");
  expect(await stored("lost")).toBe("last");
  expect(await page.getByText("Not live").count()).toBe(0);
});

test("a folder's deletion names the revision that undoes it, and the restore obeys --max-txn-ops", async () => {
  await Promise.all(Array.from({ length: 149 }, (_, index) => put(`gone/${index}`, "v")));
  const { header } = await put("gone/last", "v");
  await open("#/folder/gone/");
  await click("Delete all…");
  await page.getByLabel("Type the prefix to confirm").fill("gone/");
  await click("Delete 150 keys");
  await outcome(`150 keys deleted.Revision ${header.revision} has the earlier state`);
  await screenshot(page, "folder-deleted");
  await click("Undo…");
  await click("Restore 150 keys");
  await outcome("150 keys restored.");
  expect((await desk.other.client.kv.get("gone/", { prefix: true })).count).toBe(150);
});

async function chooseImport(entries: Record<string, string>) {
  const keys = Object.entries(entries).map(([key, value]) => ({ key, value }));
  await click("Import");
  await page
    .getByLabel("File of keys")
    .setInputFiles({ name: "keys.json", mimeType: "application/json", buffer: Buffer.from(JSON.stringify({ keys })) });
}

async function compactAfterOtherWrite() {
  await desk.other.client.kv.compact((await put("elsewhere", "v")).header.revision);
}

/** The next transaction that writes is applied, and its response is lost. */
async function loseNextWrite() {
  await page.route("**/v3/kv/txn", async (route) => {
    if (!route.request().postData().includes('"compare"')) return route.continue();
    await route.fetch();
    await route.abort();
    await page.unroute("**/v3/kv/txn");
  });
}

test("the undo of an import outlasts a compaction before it, and covers only the imported keys", async () => {
  const long = `i/${"long".repeat(75)}`;
  await put(long, "old");
  await open("#/folder/i/");
  await chooseImport({ [long]: "new", "zz/a": "new" });
  for (const value of [".lost-value", ".value-preview"])
    expect((await page.locator(`.plan ${value}`).first().boundingBox()).width).toBeGreaterThan(20);
  await screenshot(page, "import-long");
  await compactAfterOtherWrite();
  await click("Write 2 keys");
  await outcome("2 keys written.");
  await put("i/unrelated", "v");
  await click("Undo…");
  await shown("0 to create, 1 to change, 1 to delete.");
  await screenshot(page, "undo-import");
  await click("Restore 2 keys");
  await outcome("2 keys restored.");
  expect(await Promise.all([long, "zz/a", "i/unrelated"].map(stored))).toEqual(["old", undefined, "v"]);
  await click("Close");
  await page.locator(".outcome").waitFor({ state: "detached" });
});

test("an import whose first response is lost can be undone", async () => {
  await put("u/a", "old");
  await open("#/folder/u/");
  await chooseImport({ "u/a": "new" });
  await loseNextWrite();
  await click("Write 1 key");
  await outcome("Outcome unknown");
  await click("Undo…");
  await click("Restore 1 key");
  await outcome("1 key restored.");
  expect(await stored("u/a")).toBe("old");
});

test("a folder's deletion counts its leased keys first, and its undo keeps later keys", async () => {
  const { id } = await desk.other.client.lease.grant(600);
  await Promise.all([put("g/plain", "v"), put("g/leased", "v", id)]);
  await open("#/folder/g/");
  await click("Delete all…");
  await shown("Undo does not cover 1 key that has a lease.");
  await screenshot(page, "delete-leased");
  await page.getByLabel("Type the prefix to confirm").fill("g/");
  await compactAfterOtherWrite();
  await click("Delete 2 keys");
  await outcome("2 keys deleted.");
  await put("g/later", "v");
  await click("Undo…");
  await shown("1 to create, 0 to change, 0 to delete.");
});

test("a folder's deletion that is repeated after a lost response says that the keys are gone", async () => {
  await Promise.all([put("twice/a", "v"), put("twice/b", "v")]);
  await open("#/folder/twice/");
  await click("Delete all…");
  await page.getByLabel("Type the prefix to confirm").fill("twice/");
  await loseNextWrite();
  await click("Delete 2 keys");
  await outcome("Outcome unknown");
  await click("Delete 2 keys");
  await outcome("All keys are gone.");
  await click("Undo…");
  await shown("2 to create");
});

test("History restores a key with its lease, and says when that has ended", async () => {
  const { kv, lease } = desk.other.client;
  const { id } = await lease.grant(600);
  await put("service", "v", id);
  await kv.delete("service");
  await open("#/key/service");
  await click("History");
  await click("Restore the deleted value…");
  await click("Write");
  await outcome("Saved.");
  expect((await kv.get("service")).kvs[0].lease).toBe(id);
  await lease.revoke(id);
  await click("Restore…");
  await shown("This version had a lease, which has ended.");
  await screenshot(page, "lease-ended");
  await click("Write");
  await outcome("Saved.");
  expect((await kv.get("service")).kvs[0].lease).toBe(0n);
});

test("revoking a lease asks again if a key was attached after it was shown", async () => {
  const { id } = await desk.other.client.lease.grant(600);
  await open("#/leases");
  await page
    .getByRole("row", { name: id.toString(16) })
    .getByRole("button", { name: "Revoke" })
    .click();
  await shown("No key is attached to it.");
  await put("late/key", "v", id);
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: "Revoke" }).click();
  await outcome("This has changed since it was shown.");
  await dialog.getByRole("link", { name: "late/key" }).waitFor();
  expect(await stored("late/key")).toBe("v");
  await dialog.getByRole("button", { name: "Revoke" }).click();
  await dialog.waitFor({ state: "detached" });
  expect(await stored("late/key")).toBeUndefined();
});

test("a folder of the tree that cannot be read says why within its row", async () => {
  await put("tree/a", "v");
  await open("#/cluster");
  await shown("The cluster is healthy");
  await page.route("**/v3/kv/range", (route) => route.fulfill({ status: 403, json: { code: 7, message: "refused" } }));
  await page.getByRole("link", { name: "Keys", exact: true }).click();
  expect((await page.locator(".tree-pane").getByRole("alert").boundingBox()).height).toBeLessThanOrEqual(28);
  await screenshot(page, "tree-failure");
  await page.unrouteAll();
  await page.locator(".tree-pane").getByRole("button", { name: "Try again" }).click();
  await page.getByRole("treeitem", { name: "tree" }).waitFor();
});

test("Live says that it lists only 500 changes, and a pause does not outlast its prefix", async () => {
  await open("#/live/a/");
  await shown("No changes so far");
  for (let batch = 0; batch < 9; batch++) {
    await desk.other.commit({ then: Array.from({ length: 60 }, (_, index) => op.put(`a/${index}`, "v")) });
  }
  await shown("540 changes so far");
  await shown("Only the latest 500 changes are listed.");
  await click("Pause");
  await put("a/0", "later");
  await shown("Paused. Newer changes that are not shown: 1.");
  await page.getByLabel("Key prefix").fill("b/");
  await shown("No changes so far");
  expect(await page.locator(".change").count()).toBe(0);
});

test("a search ignores case beyond ASCII, and says when it is out of date", async () => {
  await put("people/1", "Ayşe ÖZTÜRK");
  await open("");
  await page.getByLabel("Search in").selectOption("value");
  await page.getByLabel("Find keys").fill("öztürk");
  await shown(/^1 found/);
  await put("people/2", "Öztürk");
  await page.locator(".search-state").getByRole("button", { name: "Refresh" }).click();
  await shown(/^2 found/);
});

test("a quota rule that can match nobody says so, and a prefix takes escapes", async () => {
  const { quota } = desk.other.client;
  await quota.set("ghost", { user: "ghost", leases: 1 });
  await open("#/load");
  await click("Quotas");
  await page.getByRole("row", { name: /^ghost .* Matches nobody Authentication is disabled/ }).waitFor();
  await click("Add a quota");
  await page.getByLabel("Name", { exact: true }).fill("spaced");
  await page.getByLabel("Prefix; empty").fill("a\\x20/");
  await page.getByLabel("Size").fill("1MB");
  await click("Save");
  await page.getByRole("row", { name: /^spaced/ }).waitFor();
  expect((await quota.list()).at(-1).rule.prefix).toBe("a /");
});

test("a page starts afresh when the cluster comes back with older data", async () => {
  await put("before", "v");
  await open("");
  await page.getByRole("treeitem", { name: "before" }).waitFor();
  await desk.members[0].stop();
  await desk.members[0].boot();
  await put("afterwards", "v");
  await page.getByRole("treeitem", { name: "afterwards" }).waitFor();
  expect(await page.getByRole("treeitem").count()).toBe(1);
  expect(await page.locator(".revision-clock b").textContent()).toBe("2");
});
