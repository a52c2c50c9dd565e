/** What people come to the console for, done as they do it. Needs Chromium: see `desk.ts`. */

import { op } from "@etcd-ts/client";
import type { Locator, Page } from "playwright-core";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Desk, downloaded } from "./desk.js";

let desk: Desk;

beforeEach(async () => {
  desk = await Desk.start(["--max-txn-ops", "10000"]);
});

afterEach(async () => {
  await desk.close();
  expect(desk.complaints).toEqual([]);
});

const button = (page: Page | Locator, name: string | RegExp): Locator => page.getByRole("button", { name });
const row = (page: Page, name: string): Locator => page.getByRole("treeitem", { name });
const shownValue = (page: Page): Promise<string | null> => page.locator(".value-text").textContent();

async function put(entries: Readonly<Record<string, string>>): Promise<void> {
  const keys = desk.other.keyspace("");
  for (const [key, value] of Object.entries(entries)) await keys.put(key, value);
}

test("what is in there? keys are a tree, found by what they begin with and hold, and shown as what they are", async () => {
  await put({
    "/config/web": '{"port":8080,"id":9007199254740993}',
    "/config/plan": "steps:\n  - build\n  - test\n",
    greeting: "hello 世界, <img src=x onerror=alert(1)>",
  });
  await desk.other.client.kv.put("/config/seal", new Uint8Array([0, 255, 16]));
  const page = await desk.open();

  // By keyboard alone: into the tree, open the folder, down to its last key.
  await row(page, "/config/").waitFor();
  await page.getByRole("tree").focus();
  for (const key of ["Home", "ArrowRight"]) await page.keyboard.press(key);
  await row(page, "web").waitFor();
  for (const key of ["ArrowRight", "ArrowDown", "ArrowDown"]) await page.keyboard.press(key);
  await page.getByRole("heading", { name: "/config/web" }).waitFor();
  // An id beyond a double's digits is shown as it was written.
  expect(await shownValue(page)).toBe('{\n  "port": 8080,\n  "id": 9007199254740993\n}');
  await row(page, "seal").click();
  await page.getByText("00 ff 10").waitFor();

  await page.keyboard.press("/");
  await page.keyboard.type("gre");
  await row(page, "greeting").click();
  await page.getByRole("heading", { name: "greeting" }).waitFor();
  expect(await shownValue(page)).toBe("hello 世界, <img src=x onerror=alert(1)>");

  await page.getByLabel("Search in").selectOption("value");
  await page.getByLabel("Find keys").fill("BUILD");
  await page.getByText("1 found in 4 of 4 keys").waitFor();
  await page.getByRole("link", { name: "/config/plan" }).click();
  await page.getByRole("heading", { name: "/config/plan" }).waitFor();
});

test.each([
  ["en", "Find keys", "Search within key names"],
  ["zh-CN", "查找键", "在键名中搜索"],
])("in %s, a text that no key begins with is offered for a search within names", async (locale, field, offer) => {
  await put({ "flags/checkout": "on", "flags/search": "off", "a\\b": "1" });
  const page = await desk.open("", { locale });
  await page.getByLabel(field).fill("check");
  await button(page, offer).press("Enter");
  const found = () => page.locator(".found").allTextContents();
  await expect.poll(found).toEqual(["flags/checkout"]);
  // The field has the focus again, and takes the same escapes as for a prefix.
  await page.keyboard.press("ControlOrMeta+a");
  await page.keyboard.type("\\x5cb");
  await expect.poll(found).toEqual(["a\\\\b"]);
});

test("a hundred thousand keys are asked for only as far as they are looked at; a megabyte is shown at once", async () => {
  const count = 100_000;
  const keys = Array.from({ length: count }, (_, index) => `/pods/${index % 40}/${index}`);
  for (let at = 0; at < count; at += 10_000) {
    await desk.other.commit({ then: keys.slice(at, at + 10_000).map((key) => op.put(key, "x")) });
  }
  await put({ "/large": JSON.stringify(Array.from({ length: 40_000 }, (_, index) => ({ number: index }))) });
  let read = 0;
  const page = await desk.open();
  page.on("response", (response) => {
    if (!response.url().endsWith("/kv/range")) return;
    // A request that the page aborts when it leaves a folder has no body.
    void response.json().then(
      ({ kvs = [] }: { kvs?: unknown[] }) => (read += kvs.length),
      () => undefined,
    );
  });
  await row(page, "/pods/").click();
  await page.locator(".count", { hasText: "100,000" }).waitFor();
  await row(page, "17/").click();
  await page.locator(".count", { hasText: "2,500" }).waitFor();
  await page.getByRole("tree").focus();
  await row(page, "10017").waitFor();
  await page.keyboard.press("ArrowDown");
  await page.getByRole("heading", { name: "/pods/17/10017" }).waitFor();
  expect(await page.getByRole("treeitem").count()).toBeLessThan(100);
  expect(read).toBeLessThan(1000);

  await row(page, "/pods/").click();
  await row(page, "/large").click();
  await page.getByText('"number": 0').waitFor();
  await button(page, "Edit").click();
  await page.getByLabel("Value", { exact: true }).waitFor();
});

test("keys go into a file and come back after a look at what would change", async () => {
  await put({ "/a/1": "one", "/a/2": "two", "/b": "left alone" });
  const page = await desk.open("#/folder//a/");
  const text = await downloaded(page, () => button(page, "Export").click());
  expect(JSON.parse(text)).toEqual({
    keys: [
      { key: "/a/1", value: "one" },
      { key: "/a/2", value: "two" },
    ],
  });

  await put({ "/a/1": "eins" });
  await desk.other.keyspace("/a/").delete("2");
  await page.getByRole("link", { name: "etcd", exact: true }).click();
  await button(page, "Import").click();
  const file = { name: "keys.json", mimeType: "application/json", buffer: Buffer.from(text) };
  await page.getByLabel("File of keys").setInputFiles(file);
  await page.getByText("1 to create, 1 to change, 0 unchanged.").waitFor();
  expect((await desk.other.keyspace("/a/").get("1"))?.value).toBe("eins");
  await button(page, "Write 2 keys").click();
  await page.getByText("2 keys written.").waitFor();
  expect((await desk.other.keyspace("/a/").get("2"))?.value).toBe("two");
});

test("change it, safely: the first key, a change that somebody else overtakes, an end, a folder that goes", async () => {
  const keys = desk.other.keyspace("");
  const page = await desk.open();
  await page.getByRole("heading", { name: "This cluster has no keys" }).waitFor();
  await page.getByRole("link", { name: "New key" }).click();
  await page.getByLabel("Key", { exact: true }).fill("/app/level");
  await page.getByLabel("Value", { exact: true }).fill("info");
  await button(page, "Review change").click();
  await button(page, "Write").click();
  await page.getByRole("heading", { name: "/app/level" }).waitFor();
  expect((await keys.get("/app/level"))?.value).toBe("info");

  await button(page, "Edit").click();
  await page.getByLabel("Value", { exact: true }).fill("debug");
  await button(page, "Review change").click();
  await keys.put("/app/level", "warn");
  await button(page, "Write").click();
  await page.getByText("Not written: another client changed the key").waitFor();
  expect((await keys.get("/app/level"))?.value).toBe("warn");
  expect(await page.locator(".review .removed .diff-text").textContent()).toBe("warn");
  await page.getByLabel("Expires after").check();
  await page.getByLabel("seconds").fill("500");
  await page.getByLabel("Overwrite the other client's change").check();
  await button(page, "Write").click();
  await page.getByText("8 min").waitFor();
  const written = await keys.get("/app/level");
  expect(written?.value).toBe("debug");
  expect(written?.lease).not.toBe(0n);

  await put({ "/app/a": "1", "/app/b": "2", "/apple": "stays" });
  await page.getByRole("link", { name: "/app/" }).click();
  await button(page, "Delete all…").click();
  await page.getByText("This deletes 3 keys.").waitFor();
  expect(await button(page, "Delete 3 keys").isDisabled()).toBe(true);
  await page.getByLabel("Type the prefix to confirm").fill("/app/");
  await button(page, "Delete 3 keys").click();
  await page.getByText("3 keys deleted.").waitFor();
  expect((await desk.other.client.kv.get("/app", { prefix: true })).count).toBe(1);
});

test("what somebody types is kept while he looks at other keys, and the page asks before it is lost", async () => {
  await put({ "/app/level": "info", "/app/plan": "a" });
  const page = await desk.open("#/key//app/level");
  await button(page, "Edit").click();
  await page.getByLabel("Value", { exact: true }).fill("half of");
  await row(page, "plan").click();
  await page.getByRole("heading", { name: "/app/plan" }).waitFor();
  await page.locator(".value-text", { hasText: "a" }).waitFor();
  await row(page, "level").click();
  expect(await page.getByLabel("Value", { exact: true }).textContent()).toBe("half of");

  const [question] = await Promise.all([page.waitForEvent("dialog"), page.close({ runBeforeUnload: true })]);
  expect(question.type()).toBe("beforeunload");
  await question.dismiss();
  await button(page, "Cancel").click();
  await page.locator(".value-text", { hasText: "info" }).waitFor();
  await Promise.all([page.waitForEvent("close"), page.close({ runBeforeUnload: true })]);
});

test("who changed this? two revisions side by side, one restored, the tree as it was", async () => {
  await put({ "/app/level": "info" });
  await put({ "/app/level": "debug\nverbose" });
  await put({ "/app/late": "x" });
  const page = await desk.open("#/key//app/level");
  await button(page, "History").click();
  await button(page, /Created/).waitFor();
  // What is written meanwhile is added, and takes nothing from under the reader's eyes.
  await put({ "/app/level": "trace" });
  await button(page, /^5 Changed/).waitFor();
  await page.getByRole("heading", { name: "at revision 3" }).waitFor();
  await button(page, /Created/).click();
  await button(page, "Restore this…").click();
  await button(page, "Write").click();
  await page.locator(".value-text", { hasText: "info" }).waitFor();
  expect((await desk.other.keyspace("/app/").get("level"))?.value).toBe("info");

  await desk.other.keyspace("/app/").delete("level");
  await page.getByText("This key does not exist.").waitFor();
  await button(page, "History").click();
  await button(page, /Deleted/).waitFor();
  await expect.poll(() => button(page, /Created|Changed|Deleted/).count()).toBe(5);

  await page.getByTitle("View a past revision").click();
  await page.getByLabel("Revision", { exact: true }).fill("3");
  await button(page, "Show keys").click();
  await page.locator(".value-text", { hasText: "verbose" }).waitFor();
  await page.getByText("As of revision").waitFor();
  expect(await row(page, "late").count()).toBe(0);
  await button(page, "Back to now").click();
  await row(page, "late").waitFor();
});

test("a file that cannot be imported is explained in Chinese too", async () => {
  const page = await desk.open("", { locale: "zh-CN" });
  await button(page, "导入").click();
  await page
    .getByLabel("键文件")
    .setInputFiles({ name: ".env", mimeType: "text/plain", buffer: Buffer.from("A=1\nB\n") });
  expect(await page.getByText("未导入任何内容").textContent()).toContain("第 2 行：应为 NAME=value");
});
