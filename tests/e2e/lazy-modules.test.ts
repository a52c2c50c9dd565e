/** What `bin/etcd` loads only when it is asked for, from files beside its bundle. */

import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EtcdClient } from "@etcd-ts/client";
import { afterEach, expect, it } from "vitest";
import { Program, removeAll } from "../../harness/operate/program.js";

afterEach(removeAll);

it("starts from a file", async () => {
  const program = await Program.place("ours");
  const file = join(program.directory, "etcd.yml");
  writeFileSync(
    file,
    Object.entries(program.flags)
      .map(([name, value]) => `${name}: ${value}\n`)
      .join(""),
  );
  const none = Object.fromEntries(Object.keys(program.flags).map((name) => [name, undefined]));
  expect(await program.start({ ...none, "config-file": file }).says("ready to serve client requests")).toBe(true);
});

it("signs JSON web tokens and keeps backups", async () => {
  const program = await Program.place("ours");
  const [key, backups] = ["jwt.key", "backups"].map((name) => join(program.directory, name)) as [string, string];
  writeFileSync(key, "a key that nobody else has", { mode: 0o600 });
  program.start({ "auth-token": `jwt,sign-method=HS256,priv-key=${key}`, "backup-dir": backups });
  expect(await program.says('"full-backup-reason"')).toBe(true);
  expect(existsSync(backups) && readdirSync(backups).join()).toContain("-full-1.db");
  const open = new EtcdClient({ endpoints: [program.clientUrl] });
  await open.auth.userAdd("root", "secret");
  await open.auth.userGrantRole("root", "root");
  await open.auth.enable();
  open.close();
  const client = new EtcdClient({
    endpoints: [program.clientUrl],
    credentials: { username: "root", password: "secret" },
  });
  await client.kv.put("a", "1");
  expect(await client.kv.getText("a")).toBe("1");
  client.close();
});
