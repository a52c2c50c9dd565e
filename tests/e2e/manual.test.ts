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

const read = (path: string): string => readFileSync(join(repository, path), "utf8");

/**
 * The pages that released programs, unit files, charts, type declarations and release notes name. If the text that a
 * release means has moved, the page must link to its new place. Never remove a row.
 */
const releasedLinks: [page: string, movedTo: string[]][] = [
  ["docs/operations/install.md", []],
  ["docs/operations/kubernetes.md", ["kubernetes-security.md"]],
  ["docs/operations/corruption.md", ["../incidents/damaged-data.md", "salvage.md"]],
  ["docs/operations/troubleshooting.md", ["../incidents/start.md"]],
  ["docs/operations/restore.md", []],
  ["docs/operations/snapshots.md", ["restore.md#restore-a-snapshot"]],
  ["docs/incidents/quorum.md", ["../operations/go-members.md"]],
  ["docs/operations/zones.md", ["../incidents/quorum.md"]],
  ["docs/guides/sdk.md", []],
  ["docs/guides/etcd3.md", []],
  ["docs/reference/api.md", []],
  ["docs/guarantees.md", ["faults.md"]],
];

test.each(releasedLinks)("%s, which a release names, still leads to its subject", (page, movedTo) => {
  const text = read(page);
  expect(movedTo.filter((target) => !text.includes(`](${target}`))).toEqual([]);
});

test("the pages and headings that the source and the deployment files name exist", () => {
  const directories = ["deploy", ...readdirSync(join(repository, "packages")).map((name) => `packages/${name}/src`)];
  const links = directories
    .flatMap((directory) => readdirSync(join(repository, directory), { recursive: true, withFileTypes: true }))
    .filter((entry) => entry.isFile() && !entry.parentPath.includes("testdata"))
    .map(({ parentPath, name }) => readFileSync(join(parentPath, name), "utf8"))
    .flatMap((text) => text.match(/docs\/[\w./-]+\.md(#[\w-]+)?/g) ?? []);
  expect(links).toContain("docs/incidents/quorum.md#no-member-responds");
  const broken = links.filter((link) => {
    const [page, anchor] = link.split("#");
    return !pages.includes(page!) || (anchor !== undefined && !anchorsOf(join(repository, page!)).includes(anchor));
  });
  expect(broken).toEqual([]);
});

test("the index of incidents links to each of their pages", () => {
  const index = read("docs/incidents/README.md");
  const names = readdirSync(join(repository, "docs/incidents"));
  expect(names.filter((name) => !index.includes(`](${name})`))).toEqual(["README.md"]);
});

test("the index of the internals, from which the sidebar is made, links to each of their pages", () => {
  const index = read("docs/internals/README.md");
  const names = readdirSync(join(repository, "docs/internals"));
  expect(names.filter((name) => !index.includes(`](${name})`))).toEqual(["README.md"]);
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

/** What the page says once for all commands, or shows by its structure. The guides have the examples. */
const repeated = [
  /^Examples:(\n( .*)?)+/m,
  /\n\nGlobal Flags:(\n .*)+/,
  /\n+Use ".*/g,
  /\n {2}-h, --help .*/,
  / \[(options|flags)\]/g,
  /\n {2}.* \[command\]$/m,
];
const commandLists = /^\S.*[Cc]ommands:?(?:\n {2}\S.*)+/gm;

/** One block for a command and for each command below it. `summary` is its line in its parent's list. */
async function blocks(program: string, words: string[], summary: string): Promise<string[]> {
  const text = await help(program, [...words, "--help"]);
  const own = [commandLists, ...repeated].reduce((rest, pattern) => rest.replace(pattern, ""), text);
  const [, about = "", usage = "", rest = ""] = /^(.*?)Usage:((?:\n [^\n]+)*)(.*)$/s.exec(own)!;
  const [, flags = ""] = rest.split(/^Flags:\n?/m);
  const below = await Promise.all(commandsIn(text).map(([name, line]) => blocks(program, [...words, name], line)));
  if (usage === "" && flags.trim() === "") return below.flat();
  // A long description usually begins with the summary.
  const description = about.startsWith(summary) ? about : `${summary}\n\n${about}`;
  const parts = usage === "" ? [flags] : [description.trim().replace(/^(?=.)/gm, "  "), flags];
  const body = parts.map((part) => part.replace(/^\n+|\n+$/g, "")).filter((part) => part !== "");
  const synopsis = usage.trim() || [program, ...words, "[command]"].join(" ");
  return [`${synopsis}\n${body.join("\n\n")}`, ...below.flat()];
}

function commandsIn(text: string): [name: string, summary: string][] {
  const lines =
    text
      .match(commandLists)
      ?.join("\n")
      .matchAll(/^ {2}(?!help )(\S+) +(.*)/gm) ?? [];
  return Array.from(lines, ([, name, summary]) => [name!, summary!]);
}

function section(title: string, texts: string[]): string {
  return `## ${title}\n\n\`\`\`text\n${texts.join("\n\n")}\n\`\`\`\n`;
}

test.each(["etcdctl", "etcdutl"])("docs/reference/%s.md is the program's help", async (program) => {
  const text = await help(program, ["--help"]);
  const options = program === "etcdctl" ? await help(program, ["options"]) : text;
  const sections = commandsIn(text).map(async ([name, summary]) =>
    section(name, await blocks(program, [name], summary)),
  );
  const page = [
    `# ${program} reference\n`,
    `\`${program} help COMMAND\` and \`--help\` print these texts, with examples. \`npx vitest run tests/e2e/manual.test.ts -u\` rewrites this page.\n`,
    section("Global flags", [options.match(/^ +-.*/gm)!.join("\n")]),
    ...(await Promise.all(sections)),
  ];
  await expect(page.join("\n")).toMatchFileSnapshot(join(repository, `docs/reference/${program}.md`));
});
