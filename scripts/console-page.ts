/**
 * Makes the files of the console, `packages/console`, for the member to serve (`packages/server/src/http/console.ts`):
 * one script, the modules that it loads on demand, one style sheet, two fonts with the letters of western languages; for others
 * the system has its own.
 */

import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, join } from "node:path";
import { build } from "rolldown";

const source = "packages/console";
const fonts = {
  "text.woff2":
    "@fontsource-variable/atkinson-hyperlegible-next/files/atkinson-hyperlegible-next-latin-wght-normal.woff2",
  "mono.woff2":
    "@fontsource-variable/atkinson-hyperlegible-mono/files/atkinson-hyperlegible-mono-latin-wght-normal.woff2",
};
/** What goes out with the page and is not ours. */
const notice = `/*! Holds Preact (MIT, (c) 2015-present Jason Miller). Fonts: Atkinson Hyperlegible (OFL-1.1, Braille Institute). */`;

/**
 * Each is complete in itself and keeps the names of its exports, so that a page that was opened before an upgrade can
 * load it afterwards. The values are their notices.
 */
const onDemand = {
  "code-editor.js": "/*! Holds CodeMirror and Lezer (MIT, (c) Marijn Haverbeke and others). */",
  "kubernetes.js": "/*! Holds field names of k8s.io/api (Apache-2.0, (c) The Kubernetes Authors). */",
  "readers.js": "/*! Holds jsonc-parser (MIT, (c) Microsoft) and @exodus/bytes (MIT, (c) Exodus Movement). */",
  "yaml.js": "/*! Holds yaml (ISC, (c) Eemeli Aro). */",
};

export async function writeConsolePage(directory: string): Promise<void> {
  mkdirSync(directory);
  writeFileSync(join(directory, "console.js"), `${notice}\n${await bundle("main.js", "iife")}`);
  for (const [name, holds] of Object.entries(onDemand)) {
    writeFileSync(join(directory, name), `${holds}\n${await bundle(`on-demand/${name}`, "esm")}`);
  }
  const styles = readdirSync(`${source}/style`).filter((name) => name.endsWith(".css"));
  const css = styles.sort().map((name) => readFileSync(`${source}/style/${name}`, "utf8"));
  writeFileSync(join(directory, "console.css"), smaller(css.join("\n")));
  for (const name of ["index.html", "icon.svg"]) copyFileSync(`${source}/${name}`, join(directory, name));
  const { resolve } = createRequire(join(process.cwd(), source, "package.json"));
  for (const [name, file] of Object.entries(fonts)) copyFileSync(resolve(file), join(directory, name));
}

async function bundle(entry: string, format: "iife" | "esm"): Promise<string> {
  const resolveId = (specifier: string): { id: string; external: true } | null =>
    specifier.startsWith("../on-demand/") ? { id: `./${basename(specifier)}`, external: true } : null;
  const { output } = await build({
    input: `${source}/dist/${entry}`,
    platform: "browser",
    logLevel: "warn",
    write: false,
    plugins: [{ name: "on-demand", resolveId }],
    makeAbsoluteExternalsRelative: false,
    output: { format, minify: true, codeSplitting: false },
  });
  return output[0].code;
}

/** Without comments and indentation; the rest is small once it is compressed. */
function smaller(css: string): string {
  return css
    .replace(/\/\*[\s\S]*?\*\//g, "")
    .replace(/\n\s*/g, "\n")
    .trim();
}
