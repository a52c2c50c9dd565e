/** The console's command for a lost quorum. Needs Chromium: see `desk.ts`. */

import { execFile } from "node:child_process";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { repository } from "../../harness/repository.js";
import { Desk } from "./desk.js";

const flags = ["--heartbeat-interval=50", "--election-timeout=500"];
const env = { PATH: `${join(repository, "bin")}:${dirname(process.execPath)}:/usr/bin:/bin` };

test.each([
  ["a member's console", () => Desk.startThree(flags)],
  ["etcd console", () => Desk.startThreeWithFront(flags)],
])("%s prints the commands that recover a lost quorum", async (_, start) => {
  const desk = await start();
  onTestFinished(() => desk.close());
  const [survivor, ...lost] = desk.members;
  await desk.other.client.kv.put("level", "info");
  const page = await desk.open("#/cluster");
  const verdict = page.locator(".verdict");
  await expect.poll(() => verdict.textContent()).toContain("The cluster is healthy");
  await Promise.all(lost.map((member) => member.stop({ force: true })));

  const commands = () => verdict.locator("code", { hasText: / recover\b/ }).allTextContents();
  const names = lost.map(({ name }) => name).sort();
  await expect.poll(commands).toEqual([expect.stringMatching(new RegExp(` recover --lost=${names}$`))]);
  expect(await verdict.textContent()).not.toContain("force-new-cluster");

  const [plan] = await commands();
  const { stdout } = await promisify(execFile)("sh", ["-ec", `${plan}\n${plan} --apply`], { env });
  expect(stdout).toMatch(/Nothing was changed\..*The cluster is recovered\./s);
  await expect.poll(() => page.locator(".member-name").allTextContents()).toEqual([survivor.name]);
  await expect.poll(commands).toEqual([]);
  await page.evaluate('location.hash = "#/key/level"');
  await page.locator(".value-text", { hasText: "info" }).waitFor();
  expect(desk.complaints).toEqual([]);
});
