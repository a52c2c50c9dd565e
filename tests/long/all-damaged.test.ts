/** Members that all start without a usable database do not even know each other's URLs. */

import { truncateSync } from "node:fs";
import { afterEach, expect, test } from "vitest";
import { databaseFile } from "../../harness/data-files/damage.js";
import { Program, removeAll } from "../../harness/operate/program.js";

afterEach(removeAll);

test("when all members start damaged, each reports that its repair is blocked", async () => {
  const members = [await Program.place("ours", "m0"), await Program.place("ours", "m1")];
  const flags = { "initial-cluster": members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(",") };
  expect(await Promise.all(members.map((member) => member.start(flags).ready()))).toEqual([true, true]);
  await Promise.all(members.map((member) => member.stop()));
  for (const member of members) {
    truncateSync(databaseFile(member.dataDirectory), 5000);
    member.start(flags);
  }
  for (const member of members) {
    expect(await member.says("no member has sent a copy of the database yet")).toBe(true);
    expect(await (await fetch(`${member.clientUrl}/metrics`)).text()).toMatch(/^etcd_ts_repair_blocked 1$/m);
  }
}, 240_000);
