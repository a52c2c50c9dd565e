// `npm run docs` builds the manual as a site with search, in build/docs.
import { readdirSync, readFileSync } from "node:fs";

const docs = new URL("..", import.meta.url);

/** A sidebar group with the pages of a directory, named by their titles. */
function group(text, directory) {
  const items = readdirSync(new URL(directory, docs))
    .filter((name) => name.endsWith(".md") && name !== "README.md")
    .map((name) => ({
      text: /^# (.*)$/m.exec(readFileSync(new URL(`${directory}/${name}`, docs), "utf8"))[1].replaceAll("`", ""),
      link: `/${directory}/${name}`,
    }));
  return { text, items };
}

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
  markdown: { html: false, config: withoutSourceLinks },
  themeConfig: {
    search: { provider: "local" },
    outline: [2, 3],
    sidebar: [
      { text: "Getting started", link: "/getting-started.md" },
      { text: "Concepts and guarantees", link: "/guarantees.md" },
      { text: "Performance", link: "/performance.md" },
      group("Guides", "guides"),
      group("Operations", "operations"),
      group("Reference", "reference"),
      group("Internals", "internals"),
    ],
  },
};
