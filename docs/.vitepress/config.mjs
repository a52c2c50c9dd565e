// `npm run docs` builds the manual as a site with search, in build/docs.
import { readdirSync, readFileSync } from "node:fs";

const docs = new URL("..", import.meta.url);

const read = (page) => readFileSync(new URL(page, docs), "utf8");

const linkedPage = /(?<=\]\()[\w-]+\.md/g;

/** The pages of a directory, in the order in which its index links to them, or else by name. */
function pagesIn(directory) {
  const names = readdirSync(new URL(directory, docs)).filter((name) => name.endsWith(".md"));
  const linked = names.includes("README.md") ? read(`${directory}/README.md`).match(linkedPage) : [];
  return [...new Set([...linked, ...names])]
    .filter((name) => name !== "README.md")
    .map((name) => `${directory}/${name}`);
}

/** A sidebar group of pages, named by their titles. */
function group(text, pages, options) {
  const items = pages.map((page) => ({ text: /^# (.*)$/m.exec(read(page))[1].replaceAll("`", ""), link: `/${page}` }));
  return { text, items, collapsed: true, ...options };
}

/** A group for each section of a directory's index. */
function subjectsIn(directory) {
  const sections = read(`${directory}/README.md`).split(/^## /m).slice(1);
  return sections.map((section) => {
    const pages = section.match(linkedPage).map((name) => `${directory}/${name}`);
    return group(section.split("\n")[0], pages);
  });
}

/** These pages only lead on, for the messages of earlier releases. */
const redirects = ["operations/snapshots.md", "operations/troubleshooting.md"];

/** The index of operations begins with the six pages for a first cluster. */
const operations = pagesIn("operations").filter((page) => !redirects.includes(page));

/** A heading's anchor as GitHub makes it, so that one link works in the repository and on the site. */
const slugify = (heading) =>
  heading
    .toLowerCase()
    .replace(/[^\w -]/g, "")
    .replaceAll(" ", "-");

/** Links that leave docs/ lead to source files, which the site does not have: only their text is shown. */
function withoutSourceLinks(markdown) {
  markdown.core.ruler.before("normalize", "source-links", (state) => {
    const up = "\\.\\./".repeat((state.env.relativePath ?? "").split("/").length);
    state.src = state.src.replace(new RegExp(`\\[([^\\]]*)\\]\\((?:${up}[^)]*|[^):]*\\.yml)\\)`, "g"), "$1");
  });
}

export default {
  title: "etcd-ts",
  description: "etcd in TypeScript",
  outDir: "../build/docs",
  cacheDir: "../build/docs-cache",
  ignoreDeadLinks: "localhostLinks",
  // Angle brackets in the pages are text.
  markdown: { html: false, anchor: { slugify }, config: withoutSourceLinks },
  themeConfig: {
    search: { provider: "local" },
    outline: [2, 3],
    sidebar: [
      { text: "Getting started", link: "/getting-started.md" },
      { text: "Concepts and guarantees", link: "/guarantees.md" },
      { text: "Faults", link: "/faults.md" },
      { text: "Performance", link: "/performance.md" },
      group("A first cluster", operations.slice(0, 6), { collapsed: false }),
      group("Operations", operations.slice(6), { link: "/operations/README.md" }),
      group("Incidents", pagesIn("incidents"), { link: "/incidents/README.md" }),
      group("The SDK", read("guides/sdk.md").match(/(?<=\]\(\.\.\/)sdk\/[\w-]+\.md(?=\))/g), {
        link: "/guides/sdk.md",
      }),
      group("Guides", pagesIn("guides")),
      group("Reference", pagesIn("reference")),
      { text: "Internals", link: "/internals/README.md", collapsed: true, items: subjectsIn("internals") },
    ],
  },
};
