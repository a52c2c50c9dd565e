/** Changes of the membership, and members that are down. Needs Chromium: see `desk.ts`. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { dirname, join } from "node:path";
import { afterEach, expect, test } from "vitest";
import { freePort } from "../../harness/ports.js";
import { repository } from "../../harness/repository.js";
import { Desk, memberRow, screenshot, shownOutcome } from "./desk.js";

let desk: Desk;

afterEach(async () => {
  await desk.close();
  expect(desk.complaints).toEqual([]);
});

const viewport = { width: 1280, height: 800 };

test("a second voter needs consent and a name of its own, and starts with the command as it is printed", async () => {
  desk = await Desk.start();
  const page = await desk.open("#/cluster", { viewport });
  await page.getByRole("button", { name: "Add a member" }).click();
  const dialog = page.getByRole("dialog");
  const confirm = dialog.getByRole("button", { name: "Add a member" });
  const clientUrl = `http://127.0.0.1:${await freePort()}`;
  await page.getByLabel("Name", { exact: true }).fill("console");
  await page.getByLabel("Peer URL").fill(`http://127.0.0.1:${await freePort()}`);
  await page.getByLabel("Client URL").fill(clientUrl);
  await confirm.click();
  await expect.poll(() => shownOutcome(page)).toContain("A member is already named console.");

  await page.getByLabel("Name", { exact: true }).fill("second");
  await page.getByLabel("As a learner").uncheck();
  await dialog.getByText("All writes stop until the new member runs").waitFor();
  expect(await confirm.isDisabled()).toBe(true);
  await screenshot(page, "add-voter");
  await page.getByLabel("I accept this").check();
  await confirm.click();

  const command = await dialog.locator("pre").textContent();
  const env = { PATH: `${join(repository, "bin")}:${dirname(process.execPath)}:/usr/bin:/bin` };
  const child = spawn("sh", ["-c", `exec ${command}`], { env, cwd: desk.members[0].directory, stdio: "ignore" });
  const exited = once(child, "exit");
  try {
    await page.getByRole("button", { name: "Close" }).click();
    await expect.poll(() => memberRow(page, "second").allTextContents()).toEqual([expect.stringContaining(clientUrl)]);
    const put = () => fetch(`${clientUrl}/v3/kv/put`, { method: "POST", body: JSON.stringify({ key: btoa("a") }) });
    await expect.poll(async () => (await put()).status).toBe(200);
  } finally {
    child.kill("SIGKILL");
    await exited;
  }
});

test("removing the member that serves the page needs consent, and a member that is down may be the one with backups", async () => {
  desk = await Desk.startThree();
  const [serving, other] = desk.members;
  const page = await desk.open("#/cluster", { viewport });
  await page.getByText("No member reports backups.").waitFor();
  for (const member of [other, serving]) {
    await memberRow(page, member.name).getByRole("button", { name: "Remove" }).click();
    const dialog = page.getByRole("dialog");
    expect(await dialog.getByRole("button", { name: "Remove" }).isDisabled()).toBe(member === serving);
    expect(await dialog.getByText("This member serves this page").count()).toBe(member === serving ? 1 : 0);
    await dialog.getByRole("button", { name: "Cancel" }).click();
  }

  await other.stop({ force: true });
  await memberRow(page, other.name).getByText("Unreachable", { exact: true }).waitFor();
  await page.reload();
  await page.getByText(`The state of backups is unknown on members that do not respond: ${other.name}.`).waitFor();
  expect(await page.getByText("--backup-dir").count()).toBe(0);
});
