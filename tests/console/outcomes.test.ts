/** The outcome of an action is where the user looks, and a loss is shown first. Needs Chromium: see `desk.ts`. */

import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { Desk, hindrances, screenshot, shownOutcome } from "./desk.js";

let desk: Desk;
let page: Page;

beforeAll(async () => {
  desk = await Desk.start(["--max-request-bytes=20000"]);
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

const lines = (word: string) => Array.from({ length: 40 }, (_, index) => `${word} ${index}`).join("\n");

async function review(value: string) {
  await page.getByLabel("Value", { exact: true }).fill(value);
  await click("Review change");
}

test.each([
  ["changed", "Not written: another client changed the key", "Overwrite the other client's change"],
  ["created", "Not written: the key already exists", "Overwrite the existing key"],
  ["deleted", "Not written: another client has deleted the key", "Create the deleted key again"],
])("a long value that another client has %s is overwritten only by a choice of its own", async (key, text, choice) => {
  if (key !== "created") await put(key, lines("first"));
  await open(key === "created" ? `#/new/${key}` : `#/key/${key}`);
  if (key !== "created") await click("Edit");
  await review(lines("mine"));
  const theirs = key === "deleted" ? undefined : lines("theirs");
  await (theirs === undefined ? desk.other.client.kv.delete(key) : put(key, theirs));
  await button("Write").dblclick({ delay: 100 });
  await outcome(text);
  await screenshot(page, `conflict-${key}`);
  expect(await hindrances(page)).toEqual([]);
  await page.keyboard.press("Control+Enter");
  expect(await button("Write").isDisabled()).toBe(true);
  expect(await stored(key)).toBe(theirs);

  // The consent is for the version that was shown.
  await page.getByLabel(choice).check();
  await put(key, "a third");
  await click("Write");
  await outcome("Not written");
  expect(await button("Write").isDisabled()).toBe(true);
  await page.getByLabel(/^Overwrite/).check();
  await click("Write");
  await outcome("Saved.");
  expect(await stored(key)).toBe(lines("mine"));
});

test("a refusal and an unknown outcome are in sight below a long value", async () => {
  await open("#/new/long");
  await review(lines("x".repeat(600)));
  await click("Write");
  await outcome("request is too large");
  await click("Continue editing");
  await review(lines("short"));
  await page.route("**/v3/kv/txn", (route) => route.abort(), { times: 1 });
  await click("Write");
  await outcome("Outcome unknown");
  await screenshot(page, "unknown");
});

test("the second half of a double click does not confirm what the first half has previewed", async () => {
  await open("#/new/double");
  await page.getByLabel("Value", { exact: true }).fill("v");
  await click("Review change");
  await button("Write").hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await click("Continue editing");
  expect(await stored("double")).toBeUndefined();
});

test("a drag that ends outside a dialog leaves it open, and a click there closes it", async () => {
  await put("drag", "v");
  await open("#/key/drag");
  await click("Rename…");
  await page.getByLabel("New name").hover();
  await page.mouse.down();
  await page.mouse.move(5, 400);
  await page.mouse.up();
  await page.getByLabel("New name").fill("still open");
  await page.mouse.click(5, 400);
  await page.getByRole("dialog").waitFor({ state: "detached" });
});

test("previews begin with the key that is overwritten, and name a lease that is lost", async () => {
  const { id } = await desk.other.client.lease.grant(600);
  await Promise.all([put("in/z", "old", id), put("source", "v")]);
  await open("#/folder/in/");
  await click("Import");
  const text = `${Array.from({ length: 250 }, (_, index) => `a${index}=1\n`).join("")}z=new\n`;
  await page
    .getByLabel("File of keys")
    .setInputFiles({ name: ".env", mimeType: "text/plain", buffer: Buffer.from(text) });
  expect(await page.locator(".plan li").first().textContent()).toMatch(/^Changedin\/z/);
  expect(await page.locator(".plan del").allTextContents()).toEqual(["old"]);
  await shown("Undo does not cover 1 key that has a lease.");
  await screenshot(page, "import");
  await click("Write 251 keys");
  await outcome("251 keys written.Revision");

  await click("Undo…");
  await shown("0 to create, 0 to change, 250 to delete.");
  await click("Cancel");
  await click("Dismiss");

  await page.evaluate('location.hash = "#/key/source"');
  await click("Copy to…");
  await page.getByLabel("New name").fill("in/z");
  await click("Preview");
  await shown("1 existing key loses its lease");
  await shown(`Loses lease ${id.toString(16)}`);
  await screenshot(page, "copy");
});

test("a grant that takes a right away says so, and needs consent", async () => {
  const { auth } = desk.other.client;
  await auth.roleAdd("app");
  await auth.roleGrantPermission("app", { type: "READWRITE", key: "/app/", prefix: true });
  await open("#/access");
  await click("Grant permission");
  await page.getByLabel("Key or prefix").fill("/app/");
  await shown("takes away its right to write");
  await screenshot(page, "grant");
  const confirm = page.getByRole("dialog").getByRole("button", { name: "Grant permission" });
  expect(await confirm.isDisabled()).toBe(true);
  await page.getByLabel("I accept this").check();
  await confirm.click();
  await page.getByRole("row", { name: "app read /app/" }).waitFor();
});

test("leases stay in place under the pointer, are found among 308, and a lock is revoked from its row", async () => {
  const { lease } = desk.other.client;
  const leases = await Promise.all(Array.from({ length: 307 }, (_, index) => lease.grant(5000 - index)));
  const [first, ...rest] = leases.map(({ id }) => id).sort((a, b) => Number(a - b));
  await put("services/ÖZTÜRK", "", rest.at(-1));
  await put(`locks/nightly/${rest.at(-2).toString(16)}`, "", rest.at(-2));
  await open("#/leases");
  const row = page.getByRole("row", { name: first.toString(16) });
  await row.getByRole("button").hover();
  await lease.revoke(first);
  await shown("Not live while the pointer is on Revoke.");
  await page.waitForResponse("**/lease/leases");
  await page.waitForResponse("**/lease/leases");
  expect(await row.count()).toBe(1);
  await screenshot(page, "leases");
  await page.mouse.move(600, 90);
  await row.waitFor({ state: "detached" });

  await page
    .getByRole("row", { name: /^locks\/nightly/ })
    .getByRole("button", { name: "Revoke" })
    .click();
  await page.getByRole("dialog").getByRole("link", { name: "locks/nightly/" }).waitFor();
  await page.getByRole("dialog").getByRole("button", { name: "Revoke" }).click();
  await shown("There are no locks or elections.");

  await page.getByLabel("Find by ID or key").fill("öztürk");
  await shown("services/ÖZTÜRK");
  expect(await page.locator("tbody tr").count()).toBe(1);
});
