/** The package that replaces `etcd3`, installed as docs/guides/etcd3.md says, under a dependant that cannot be edited. */

import { execFile } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { startEtcd } from "@etcd-ts/server";
import { expect, it, onTestFinished } from "vitest";
import { repository } from "../../harness/repository.js";

it("serves a dependant of etcd3 through npm overrides, by require and by import, with types", async () => {
  const project = mkdtempSync(join(tmpdir(), "etcd-ts-overrides-"));
  onTestFinished(() => rmSync(project, { recursive: true }));
  const run = async (program: string, ...args: string[]) =>
    (await promisify(execFile)(program, args, { cwd: project })).stdout.trim();
  const write = (file: string, content: object | string) =>
    writeFileSync(join(project, file), typeof content === "string" ? content : JSON.stringify(content));
  const tarball = await run(process.execPath, join(repository, "build/scripts/etcd3-package.js"), project);

  mkdirSync(join(project, "store"));
  write("store/package.json", { name: "store", version: "1.0.0", dependencies: { etcd3: "^1.1.2" } });
  write("store/index.js", `exports.open = (hosts) => new (require("etcd3").Etcd3)({ hosts });`);
  const dependencies = { store: "file:store", etcd3: `file:${tarball}` };
  write("package.json", { private: true, dependencies, overrides: { etcd3: "$etcd3" } });
  await run("npm", "install", "--install-links", "--offline", "--no-audit", "--no-fund");

  await using server = await startEtcd({ memory: true });
  const program = `
    import { Etcd3 } from "etcd3";
    import { open } from "store";
    const client = open(process.argv[1]);
    await client.put("color").value("green");
    console.log(client instanceof Etcd3, await client.get("color").string());
    client.close();
  `;
  expect(await run(process.execPath, "--input-type=module", "--eval", program, server.endpoints[0]!)).toBe(
    "true green",
  );

  write("typed.cts", `import { Etcd3 } from "etcd3";\n// @ts-expect-error\nnew Etcd3().get(1);\n`);
  const types = ["--types", "node", "--typeRoots", join(repository, "node_modules/@types")];
  const options = ["--strict", "--noEmit", "--module", "node16", "--target", "es2023", ...types];
  await run(process.execPath, join(repository, "node_modules/typescript/bin/tsc"), ...options, "typed.cts");
});
