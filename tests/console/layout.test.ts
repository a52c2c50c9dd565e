/** Revisions of 15 digits, as after a restore or a recovery, fit everywhere. Needs Chromium: see `desk.ts`. */

import { execFile } from "node:child_process";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { foreignPrograms } from "../../harness/repository.js";
import { Desk, screenshot } from "./desk.js";

const bump = 888_888_888_888_000;
let desk: Desk;

beforeAll(async () => {
  desk = await Desk.start(["--memory=false"]);
  const [member] = desk.members;
  const run = (program, ...words) => promisify(execFile)(join(foreignPrograms, program), words);
  const file = join(member.directory, "snapshot.db");
  const peer = `http://127.0.0.1:${member.peerPort}`;
  await run("etcdctl", `--endpoints=${member.endpoint}`, "snapshot", "save", file);
  await member.stop();
  await rm(member.dataDirectory, { recursive: true });
  await run(
    ...["etcdutl", "snapshot", "restore", file, `--data-dir=${member.dataDirectory}`, "--name=console"],
    ...[`--initial-cluster=console=${peer}`, `--initial-advertise-peer-urls=${peer}`],
    ...[`--bump-revision=${bump}`, "--mark-compacted"],
  );
  await member.boot();
  const { id } = await desk.other.client.lease.grant(6000);
  for (const value of ["a", "b\n".repeat(60_000), "c"])
    await desk.other.client.kv.put("/app/level", value, { lease: id });
  const { header } = JSON.parse((await member.post("/v3/maintenance/status", "{}")).body);
  await member.post(
    "/v3/maintenance/alarm",
    JSON.stringify({ action: "ACTIVATE", memberID: header.member_id, alarm: "NOSPACE" }),
  );
});

afterAll(() => desk.close());

/** Elements whose content is wider than they are. */
const overflowing = `[...document.querySelectorAll("html, main, .bar, .bar > *, td, .facts, .moment, .history-list ol")]
  .filter(({ scrollWidth, clientWidth }) => scrollWidth > clientWidth + 1).map(({ tagName, className }) => tagName + "." + className)`;

test.each([1280, 1024, 360])("nothing is cut off or covered at %i pixels", async (width) => {
  const page = await desk.open("#/folder//app/", { viewport: { width, height: 800 } });
  const check = async (name: string) => {
    await screenshot(page, `${name}-${width}`);
    expect({ name, overflowing: await page.evaluate(overflowing) }).toEqual({ name, overflowing: [] });
  };
  await page.getByRole("cell", { name: /888,888,888,888,/ }).waitFor();
  await page.locator(".health").getByText("NOSPACE").waitFor();
  await check("folder");
  await page.evaluate('location.hash = "#/key//app/level"');
  await page.getByRole("button", { name: "History" }).click();
  await page.getByRole("button", { name: /Created/ }).waitFor();
  await check("history");
  await page.evaluate(`location.hash = "#/key//app/level?at=${bump + 2}"`);
  await page.locator(".value-text").waitFor();
  await check("past");
  await page.context().close();
  expect(desk.complaints).toEqual([]);
});
