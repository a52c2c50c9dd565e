/** Users and roles in the console, and what it offers to whom. Needs Chromium: see `desk.ts`. */

import type { Page } from "playwright-core";
import { afterEach, expect, test } from "vitest";
import { Desk } from "./desk.js";

let desk: Desk;

afterEach(async () => {
  await desk.close();
  expect(desk.complaints).toEqual([]);
});

async function click(page: Page, name: string): Promise<void> {
  await page.getByRole("button", { name, exact: true }).click();
}

async function confirm(page: Page, name: string): Promise<void> {
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name, exact: true }).click();
  await dialog.waitFor({ state: "detached" });
}

async function signIn(page: Page, user: string, password: string): Promise<void> {
  await page.getByLabel("User").fill(user);
  await page.getByLabel("Password").fill(password);
  await click(page, "Sign in");
  await page.getByRole("navigation", { name: "Pages" }).waitFor();
}

test("a role, a user who has it, and signing in required; who may do less is offered less", async () => {
  desk = await Desk.start();
  const keys = desk.other.keyspace("");
  await keys.put("/app/level", "info");
  await keys.put("/secret", "x");
  const page = await desk.open("#/access");
  await click(page, "Add a role");
  await page.getByRole("textbox", { name: "Role" }).fill("app");
  await confirm(page, "Add a role");
  await page.getByRole("row", { name: "app" }).getByRole("button", { name: "Grant permission" }).click();
  await page.getByLabel("Key or prefix").fill("/app/");
  await confirm(page, "Grant permission");

  await click(page, "Add a user");
  await page.getByRole("textbox", { name: "User" }).fill("ann");
  await page.getByRole("dialog").getByLabel("Password").fill("pass");
  await page.getByRole("checkbox", { name: "app" }).check();
  await confirm(page, "Add a user");
  await page.getByRole("row", { name: "ann" }).waitFor();
  await click(page, "Add a user");
  await page.getByRole("textbox", { name: "User" }).fill("bo");
  await page.getByRole("dialog").getByLabel("Password").fill("pass");
  await confirm(page, "Add a user");
  expect(await page.getByRole("row", { name: "ann" }).getByRole("cell").allTextContents()).toEqual([
    "app",
    "/app/…",
    "Nothing",
    expect.anything(),
  ]);

  await click(page, "Enable authentication…");
  await page.getByLabel("Password for the new user root").fill("rootpass");
  await page.getByLabel("Repeat it").fill("rootpass");
  await page.getByRole("dialog").getByRole("button", { name: "Enable authentication…" }).click();
  await page.getByRole("heading", { name: "Sign in" }).waitFor();

  await signIn(page, "root", "rootpass");
  await page.getByRole("row", { name: "ann" }).waitFor();
  await page.getByLabel("Preferences").click();
  await click(page, "Sign out");
  await signIn(page, "ann", "pass");
  await page.getByText("May read").waitFor();
  expect(await page.getByRole("main").getByRole("button").count()).toBe(0);

  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  await page.getByRole("heading", { name: "The cluster is healthy" }).waitFor();
  expect(await page.getByRole("main").getByRole("button").count()).toBe(0);
  await page.getByRole("link", { name: "Load" }).click();
  await page.getByText("Only a user with the root role may see who loads").waitFor();
  await page.getByRole("link", { name: "Keys" }).click();
  await page.getByRole("treeitem", { name: "level" }).click();
  await page.locator(".value-text", { hasText: "info" }).waitFor();
  expect(await page.getByRole("treeitem", { name: "secret" }).count()).toBe(0);
  expect(await page.getByRole("button", { name: "Edit" }).count()).toBe(0);

  await page.getByLabel("Preferences").click();
  await click(page, "Sign out");
  await signIn(page, "bo", "pass");
  await page.getByRole("link", { name: "Keys" }).click();
  await page.getByText("Your roles do not permit reading these keys.").waitFor();
  expect(await page.getByRole("main").getByRole("button").count()).toBe(0);
});
