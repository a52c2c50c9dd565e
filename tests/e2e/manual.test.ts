/** The manual: its links lead somewhere, and its command reference is what the programs print. */

import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { nodeIo, run } from "@etcd-ts/ctl";
import { expect, test } from "vitest";
import { repository } from "../../harness/repository.js";

const pages = [
  ...readdirSync(repository),
  ...readdirSync(join(repository, "docs"), { recursive: true, encoding: "utf8" }).map((path) => join("docs", path)),
].filter((path) => path.endsWith(".md"));

function anchorsOf(path: string): string[] {
  return [...readFileSync(path, "utf8").matchAll(/^#+ (.*)$/gm)].map(([, title]) =>
    title!
      .toLowerCase()
      .replace(/[^\w -]/g, "")
      .replaceAll(" ", "-"),
  );
}

test.each(pages)("the links of %s lead to files and headings that exist", (page) => {
  const path = join(repository, page);
  const prose = readFileSync(path, "utf8").replace(/^```.*?^```$/gms, "");
  const broken = [...prose.matchAll(/\]\(([^):#\s]*)(?:#([^)]*))?\)/g)].filter(([, file, anchor]) => {
    const target = file === "" ? path : join(dirname(path), file!);
    return !existsSync(target) || (anchor !== undefined && !anchorsOf(target).includes(anchor));
  });
  expect(broken.map(([link]) => link)).toEqual([]);
});

/** etcdctl has a hundred commands, and is called without a process for each. */
async function help(program: string, words: string[]): Promise<string> {
  if (program !== "etcdctl") {
    return execFileSync(process.execPath, [join(repository, "bin", program), ...words], { encoding: "utf8" }).trim();
  }
  const pieces: Buffer[] = [];
  expect(await run(words, { ...nodeIo(), out: (piece) => void pieces.push(Buffer.from(piece)) })).toBe(0);
  return Buffer.concat(pieces).toString().trim();
}

/** The help of a command and of all commands below it. Global flags are shown once, at the top of the page. */
async function sections(program: string, words: string[]): Promise<string[]> {
  const text = await help(program, [...words, "--help"]);
  const lists = text.match(/^\S.*[Cc]ommands:?\n(?: {2}\S.*\n)+/gm)?.join("") ?? "";
  const names = [...lists.matchAll(/^ {2}(\S+)/gm)].map(([, name]) => name!);
  const own = text.replace(/\n\nGlobal Flags:(\n .*)+/, "").replace(/\n+Use ".*/g, "");
  const below = names.filter((name) => name !== "help").map((name) => sections(program, [...words, name]));
  return [
    `${words.length > 1 ? "###" : "##"} ${[program, ...words].join(" ")}\n\n\`\`\`text\n${own}\n\`\`\`\n`,
    ...(await Promise.all(below)).flat(),
  ];
}

test.each(["etcdctl", "etcdutl"])("docs/reference/%s.md is the program's help", async (program) => {
  const options =
    program === "etcdctl" ? [`## Global flags\n\n\`\`\`text\n${await help(program, ["options"])}\n\`\`\`\n`] : [];
  const page = [
    `# ${program} reference\n`,
    "This page is generated from `--help`: `npx vitest run tests/e2e/manual.test.ts -u` rewrites it.\n",
    ...options,
    ...(await sections(program, [])),
  ];
  await expect(page.join("\n")).toMatchFileSnapshot(join(repository, `docs/reference/${program}.md`));
});
