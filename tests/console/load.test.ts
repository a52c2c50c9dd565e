/** The Load page, and backups and automatic membership on the Cluster page. Needs Chromium: see `desk.ts`. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { freePort } from "../../harness/ports.js";
import { Desk } from "./desk.js";

const directory = mkdtempSync(join(tmpdir(), "console-load-"));
let desk: Desk;
let page: Page;

beforeAll(async () => {
  const peer = `http://127.0.0.1:${await freePort()}`;
  writeFileSync(join(directory, "token"), "a token for this test only");
  desk = await Desk.start([
    ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`, "--memory=false"],
    ...[`--join=${peer}`, "--cluster-size=1", `--join-token-file=${join(directory, "token")}`],
    `--backup-url=${join(directory, "backups")}`,
  ]);
  page = await desk.open("#/load");
});

afterEach(() => expect(desk.complaints).toEqual([]));
afterAll(async () => {
  await desk.close();
  rmSync(directory, { recursive: true, force: true });
});

const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
const row = (region: string, name: string | RegExp) =>
  page.getByRole("region", { name: region }).getByRole("row", { name });

test("a busy prefix and its slowest requests are listed", async () => {
  let isSeen = false;
  const seen = Promise.all([
    row("Busiest prefixes", "/busy/<b>/").waitFor(),
    row("Slowest requests", /\/busy\/<b>\/key .* Put/)
      .first()
      .waitFor(),
  ]).finally(() => {
    isSeen = true;
  });
  while (!isSeen) await desk.other.client.kv.put("/busy/<b>/key", "x");
  await seen;
});

test("a quota is added, enforced, changed unless another client was faster, and deleted", async () => {
  const { kv, quota } = desk.other.client;
  await click("Quotas");
  await click("Add a quota");
  await page.getByLabel("Name", { exact: true }).fill("team");
  await page.getByLabel("Prefix; empty").fill("/busy/");
  await page.getByLabel("Size").fill("1,5MB");
  await click("Save");
  await page.getByText("Not done: Size: give a size such as").waitFor();
  await page.getByLabel("Size").fill("2MiB");
  await page.getByRole("textbox", { name: "Keys", exact: true }).fill("1");
  await click("Save");
  await row("Quotas", /^team .* of 2 MiB Keys 1 of 1 Enforced/).waitFor();
  await expect(kv.put("/busy/second", "x")).rejects.toThrow('quota "team" exceeded');

  await click("Edit");
  await quota.set("team", { prefix: "/busy/", bytes: 1234567 });
  await click("Save");
  await page.getByText("Another client has changed this quota.").waitFor();
  await click("Cancel");
  await row("Quotas", "of 1.23 MB").waitFor();
  await click("Edit");
  await page.getByLabel("Report only").check();
  await click("Save");
  await row("Quotas", "Report only").waitFor();
  expect(await quota.list()).toMatchObject([{ rule: { prefix: "/busy/", bytes: 1234567, reportOnly: true } }]);

  await click("Delete");
  await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
  await page.getByText("There are no quota rules.").waitFor();
});

test("the Cluster page shows the continuous backup, and automatic membership changes", async () => {
  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  await page.getByRole("row", { name: /Continuous \d+ s ago \d+ s [1-9]/ }).waitFor();
  await page.getByRole("row", { name: "console Founded the cluster" }).waitFor();
});
