/** Changes of users and roles that are interrupted, or that meet another client's. Needs Chromium and Go etcd. */

import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { Desk, screenshot, shownOutcome } from "./desk.js";

describe.each(["ours", "Go"])("%s", (kind) => {
  let desk;
  let page;
  const call = async (path, request = {}) =>
    JSON.parse((await desk.members[0].post(`/v3/auth/${path}`, JSON.stringify(request))).body);
  const outcome = (text) => expect.poll(() => shownOutcome(page), { timeout: 15_000 }).toContain(text);
  const confirm = (name = "Enable authentication…") => page.getByRole("dialog").getByRole("button", { name }).click();

  async function openDialog(password = "new") {
    page = await desk.open("#/access");
    await page.getByRole("button", { name: "Enable authentication…" }).click();
    for (const field of await page.locator("dialog [type=password]").all()) await field.fill(password);
  }

  beforeAll(async () => {
    desk = await (kind === "Go" ? Desk.startGo() : Desk.start());
  });
  afterEach(async () => {
    await page.context().close();
    expect(desk.complaints).toEqual([]);
  });
  afterAll(() => desk.close());

  test("a root that another client adds meanwhile keeps its password until the user confirms again", async () => {
    await openDialog();
    await call("user/add", { name: "root", password: "old" });
    await page.getByRole("rowheader", { name: "root", includeHidden: true }).waitFor();
    const { authRevision } = await call("status");
    await confirm();
    await outcome("This has changed since it was shown.");
    await page.getByText("This replaces the password of root.").waitFor();
    expect((await call("status")).authRevision).toBe(authRevision);
  });

  test("a password that is too long is refused", async () => {
    await openDialog("x".repeat(73));
    await confirm();
    await outcome("Not done: bcrypt: password length exceeds 72 bytes");
  });

  test("deleting a role asks again if a user has got it meanwhile", async () => {
    await call("role/add", { name: "ops" });
    page = await desk.open("#/access");
    await page.getByRole("row", { name: /^ops/ }).getByRole("button", { name: "Delete" }).click();
    await call("user/grant", { user: "root", role: "ops" });
    await confirm("Delete");
    await outcome("This has changed since it was shown.");
    expect(await page.getByRole("dialog").textContent()).toContain("root");
    expect((await call("role/list")).roles).toEqual(["ops"]);
  });

  test("a user that was added without its roles is reported", async () => {
    page = await desk.open("#/access");
    await page.route("**/auth/user/grant", (route) => route.abort());
    await page.getByRole("button", { name: "Add a user" }).click();
    await page.getByRole("textbox", { name: "User" }).fill("bo");
    await page.getByRole("dialog").getByLabel("Password").fill("pass");
    await page.getByRole("checkbox", { name: "ops" }).check();
    await confirm("Add a user");
    await outcome("The user bo was added, but may lack some of its roles.");
  });

  test("root and its roles outlast an interruption at each step, and a retry succeeds", async () => {
    await openDialog();
    for (const path of ["user/changepw", "role/add", "user/grant", "enable"]) {
      await page.route(`**/v3/auth/${path}`, (route) => route.abort(), { times: 1 });
      await Promise.all([page.waitForRequest(`**/v3/auth/${path}`), confirm()]);
      await outcome(path === "user/changepw" ? "the connection failed" : "The user root now has this password.");
      expect((await call("user/get", { name: "root" })).roles).toContain("ops");
    }
    await screenshot(page, "enable-interrupted");
    const first = page;
    await openDialog("other");
    // A second tab confirms, and the first one is faster.
    let release;
    const released = new Promise((resolve) => (release = resolve));
    await page.route("**/access.json", (route) => released.then(() => route.continue()));
    await confirm();

    await first.getByRole("dialog").getByRole("button", { name: "Enable authentication…" }).click();
    await first.getByRole("heading", { name: "Sign in" }).waitFor();
    release();
    await page.getByText("Authentication is already enabled.").waitFor();
    await first.getByLabel("User", { exact: true }).fill("root");
    await first.getByLabel("Password").fill("new");
    await first.getByRole("button", { name: "Sign in" }).click();
    await first.getByRole("cell", { name: "ops, root" }).waitFor();
    await first.context().close();
  });
});
