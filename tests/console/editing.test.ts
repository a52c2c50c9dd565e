/** The editor, conflicts, uploads, the folder table, copying, renaming and importing. Needs Chromium: see `desk.ts`. */

import { op } from "@etcd-ts/client";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { Desk } from "./desk.js";

let desk: Desk;
let page: Page;

beforeAll(async () => {
  // Ten keys can be renamed in one transaction.
  desk = await Desk.start(["--max-txn-ops=21"]);
  page = await desk.open();
});

afterEach(() => expect(desk.complaints).toEqual([]));
afterAll(() => desk.close());

const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
const shown = (text: string | RegExp) => page.getByText(text).filter({ visible: true }).waitFor();
const valueField = () => page.getByLabel("Value", { exact: true });
const put = (key: string, value: string | Buffer, lease = 0n) => desk.other.client.kv.put(key, value, { lease });

async function open(kind: "key" | "folder", name: string) {
  await page.evaluate(`location.hash = "#/${kind}/${name}"`);
  await page.getByRole("heading", { name, exact: true }).waitFor();
}

async function stored(prefix: string) {
  const { kvs } = await desk.other.client.kv.get(prefix, { prefix: true });
  return kvs.map((kv) => ({
    ...kv,
    key: String(Buffer.from(kv.key)),
    value: Buffer.from(kv.value).toString("latin1"),
  }));
}

const values = async (prefix: string) =>
  Object.fromEntries((await stored(prefix)).map(({ key, value }) => [key, value]));

async function write() {
  await click("Write");
  await page.locator(".editor").waitFor({ state: "detached" });
}

test("the editor is loaded on demand, highlights, and names the line of a syntax error", async () => {
  await put("app.json", '{\r\n  "a": 1\r\n}');
  await open("key", "app.json");
  await shown(/^about \d\d:\d\d:\d\d$/);
  const scripts =
    "performance.getEntries().map(({ name }) => name.split('/').at(-1)).filter((name) => /js$/.test(name))";
  expect(await page.evaluate(scripts)).toEqual(["console.js"]);
  await click("Edit");
  await shown("Valid JSON");
  const colour = (text: string) =>
    valueField()
      .getByText(text)
      .evaluate((node) => getComputedStyle(node).color);
  // CodeMirror highlights in idle time if its first parse takes too long.
  await expect.poll(async () => (await colour("1")) !== (await colour('"a"'))).toBe(true);
  for (const key of ["Control+Home", "ArrowDown", "End", "Enter", "/"]) await valueField().press(key);
  await shown("Invalid JSON at line 3, column 3.");
  await click("Review change");
  await page.locator(".review").getByText("Invalid JSON at line 3").waitFor();
  await click("Continue editing");
  await valueField().press("Backspace");
  await page.keyboard.type(',"b": 2');
  await click("Review change");
  await write();
  expect(await values("app.json")).toEqual({ "app.json": '{\r\n  "a": 1\r\n  ,"b": 2\r\n}' });
  expect(await page.evaluate(scripts)).toEqual(["console.js", "code-editor.js", "readers.js"]);
});

test("after a conflict the other change is shown, and both changes and the new lease are kept", async () => {
  await put("both", "a: 1\r\nb: 2\nc: 3\r\n");
  await open("key", "both");
  await click("Edit");
  await shown("Valid YAML");
  await valueField().press("Control+Home");
  await page.keyboard.type("x");
  await click("Review change");
  const { id } = await desk.other.client.lease.grant(600);
  await put("both", "a: 1\r\nb: 2\nc: 4\n", id);
  await click("Write");
  await shown("What the other client changed");
  expect(await page.locator(".conflict .added .diff-text").allTextContents()).toEqual(["c: 4"]);
  await click("Keep both changes");
  await write();
  expect(await stored("both")).toMatchObject([{ value: "xa: 1\r\nb: 2\nc: 4\n", lease: id }]);
});

test("an uploaded file is stored byte for byte, and is listed with its size", async () => {
  const files = { "a.bin": "\0\xff\r\n", "b.txt": "\xef\xbb\xbfa\r\nb\nc\r" };
  for (const [name, content] of Object.entries(files)) {
    await page.evaluate('location.hash = "#/new/files/"');
    await valueField().waitFor();
    const buffer = Buffer.from(content, "latin1");
    await page.locator("[type=file]").setInputFiles({ name, mimeType: "text/plain", buffer });
    await expect.poll(() => page.getByLabel("Key", { exact: true }).inputValue()).toBe(`files/${name}`);
    if (name === "b.txt") await click("Review change");
    await write();
  }
  expect(Object.values(await values("files/"))).toEqual(Object.values(files));
  await open("folder", "files/");
  await page.getByRole("row", { name: "a.bin binary 4 B" }).waitFor();
  await page.getByRole("row", { name: /^b\.txt U\+FEFF ?a b c ?CR 10 B/ }).waitFor();
  await put("files/a.bin", "changed");
  await page.getByRole("row", { name: "a.bin changed 7 B" }).waitFor();
});

async function preview(action: string, name: string) {
  await click(action);
  await page.getByLabel(/^New (name|prefix)$/).fill(name);
  await click("Preview");
}

test("a rename is one transaction, keeps leases, and overwrites only what the user has seen and allowed", async () => {
  const { id } = await desk.other.client.lease.grant(600);
  await Promise.all([put("old/a", Buffer.from([0, 0xff]), id), put("old/b/c", "c"), put("new/a", "taken")]);
  await open("folder", "old/");
  await preview("Rename…", "new");
  const confirm = page.getByRole("button", { name: "Rename 2 keys" });
  expect(await confirm.isDisabled()).toBe(true);
  const interferences = [
    () => put("new/b/c", "late"),
    () => desk.other.client.kv.delete("new/b/c").then(() => put("old/b/c", "d")),
    () => put("old/z", "added"),
  ];
  for (const interfere of interferences) {
    await page.getByLabel(/^Overwrite/).check();
    await interfere();
    await confirm.click();
    await shown("Renamed 0 of 2.");
    await click("Preview");
  }
  expect(await values("new/")).toEqual({ "new/a": "taken" });
  await page.getByLabel("Overwrite 1 existing key").check();
  await click("Rename 3 keys");
  await page.getByRole("heading", { name: "new/", exact: true }).waitFor();
  const { modRevision } = (await stored("new/"))[0];
  expect(await stored("new/")).toMatchObject([
    { key: "new/a", value: "\0\xff", lease: id },
    { key: "new/b/c", value: "d", lease: 0n, modRevision },
    { key: "new/z", modRevision },
  ]);
  expect(await values("old/")).toEqual({});

  await open("key", "new/a");
  await preview("Copy to…", "copied");
  await click("Copy 1 key");
  await page.getByRole("heading", { name: "copied" }).waitFor();
  for (const key of ["copied", "new/a"]) expect(await stored(key)).toMatchObject([{ value: "\0\xff", lease: id }]);
});

test("a folder that exceeds the member's transaction limit is renamed in steps, after asking", async () => {
  const names = Array.from({ length: 15 }, (_, index) => String(10 + index));
  await desk.other.commit({ then: names.map((name) => op.put(`large/${name}`, name)) });
  await open("folder", "large/");
  await preview("Rename…", "large/");
  await shown("A new name is also one of the old names.");
  await click("Cancel");
  await preview("Rename…", "large/inner/");
  await click("Rename 15 keys");
  await shown("do not fit into one transaction");
  expect(await values("large/inner/")).toEqual({});
  await click("Continue in several transactions");
  await page.getByRole("heading", { name: "large/inner/" }).waitFor();
  expect(await values("large/")).toEqual(Object.fromEntries(names.map((name) => [`large/inner/${name}`, name])));
});

test("YAML and .env files are imported into a prefix", async () => {
  const choose = (name: string, text: string) =>
    page.getByLabel("File of keys").setInputFiles({ name, mimeType: "text/plain", buffer: Buffer.from(text) });
  await open("folder", "files/");
  await click("Import");
  await choose(".env", "A=1\nB\n");
  await shown("Line 2: Expected NAME=value");
  await choose(".env", 'TOOLS="C:\\tools\\bin"\nNEW="C:\\new"\nTAB=a\tb\x1b\nPASSWORD=a#b\nPADDED=" a b "\n');
  await shown(/# begins a comment.*PASSWORD/);
  await shown(/is a line break.*NEW/);
  const previews = await page.locator(".plan .value-preview").allTextContents();
  expect(previews.sort()).toEqual(["C:LFew", "C:\\tools\\bin", "SPACEa bSPACE", "a", "aTABbU+001B"]);
  await choose(".env", `LONG="${"x".repeat(300)}\t\t "\nPLAIN=${"x y".repeat(100)}\nSHORT=a\tb\n`);
  await shown("files/LONG");
  expect(await page.locator(".plan .invisible-kinds").allTextContents()).toEqual(["TABSPACE", "TAB"]);
  await choose("a.yaml", "db:\r\n  version: 1.10\r\n  hosts: [a, b]\r\n");
  await shown("files/db/version");
  await page.getByLabel("Into the prefix").fill("imported");
  await click("Write 2 keys");
  await shown("2 keys written.");
  await click("Close");
  expect(await values("imported")).toEqual({ "imported/db/hosts": '["a","b"]', "imported/db/version": "1.10" });
});

test("if the editor cannot be loaded, a text area keeps the line endings", async () => {
  await put("plain", "a\r\nb\n");
  await page.route("**/code-editor.js", (route) => route.abort());
  await open("key", "plain");
  await page.reload();
  await click("Edit");
  await page.locator("textarea").fill("A\nb\n");
  await click("Review change");
  await write();
  expect(await values("plain")).toEqual({ plain: "A\r\nb\n" });
});

test("the editor takes the focus when it has loaded, unless the user is typing in another field", async () => {
  await put("late", "value");
  for (const isTyping of [true, false]) {
    const fresh = await desk.open("#/key/late");
    let load = () => {};
    const loading = new Promise<void>((resolve) => {
      load = resolve;
    });
    await fresh.route(/code-editor/, (route) => loading.then(() => route.continue()));
    await fresh.getByRole("button", { name: "Edit", exact: true }).click();
    if (isTyping) {
      await fresh.getByLabel("Expires after").check();
      await fresh.getByRole("spinbutton").fill("1");
    }
    load();
    await fresh.locator(".cm-content").waitFor();
    await fresh.keyboard.type("234", { delay: 100 });
    expect(await fresh.locator(".cm-content").textContent()).toBe(isTyping ? "value" : "234value");
    if (isTyping) expect(await fresh.getByRole("spinbutton").inputValue()).toBe("1234");
    await fresh.close();
  }
});

test.each([
  ["many/", 1000, "", "this folder has too many keys"],
  ["heavy/", 1, "x".repeat(300_000), "this table is too large"],
])("the folder %s says when it is no longer live, and can be refreshed", async (prefix, count, value, why) => {
  await put(`${prefix}a`, "before");
  await open("folder", prefix);
  await page.getByRole("cell", { name: "before" }).waitFor();
  expect(await page.getByText("Not live").count()).toBe(0);
  await Promise.all(Array.from({ length: count }, (_, at) => put(`${prefix}b${at}`, value)));
  await shown(`Not live: ${why}`);
  await put(`${prefix}a`, "after");
  await click("Refresh");
  await page.getByRole("cell", { name: "after" }).waitFor();
});

test("a folder's table shows a change that was made during a slow read", async () => {
  await put("slow/a", "before");
  const fresh = await desk.open();
  await fresh.route(/kv\/range/, async (route) => {
    const response = await route.fetch();
    if ((await response.text()).includes(btoa("before"))) {
      await put("slow/a", "after");
      await put("slow/b", "");
      await fresh.locator(".count", { hasText: "2" }).waitFor();
    }
    await route.fulfill({ response });
  });
  await fresh.evaluate('location.hash = "#/folder/slow/"');
  await fresh.getByRole("cell", { name: "after" }).waitFor();
  await fresh.unrouteAll({ behavior: "ignoreErrors" });
  await fresh.close();
});
