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
  await outcome(`150 keys deleted. To undo this before the next compaction, restore revision ${header.revision}.`);
  await screenshot(page, "folder-deleted");
  await page.getByRole("link", { name: "Open that revision" }).click();
  await click("Restore to this revision…");
  await click("Restore 150 keys");
  await outcome("150 keys restored.");
  expect((await desk.other.client.kv.get("gone/", { prefix: true })).count).toBe(150);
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
