/** The code blocks of a page of the manual. Procedures take their commands from it, so a command that is wrong there fails. */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { repository } from "../repository.js";

export class Page {
  readonly #paths: readonly string[];

  /** A task's page and those that it leads to, relative to the repository. */
  constructor(...paths: readonly string[]) {
    this.#paths = paths;
  }

  /** The one code block that contains `text`, with the words of the example replaced by those of this case. */
  block(text: string, replacements: Readonly<Record<string, string>> = {}): string {
    const pages = this.#paths.map((path) => readFileSync(join(repository, path), "utf8")).join("\n");
    const found = [...pages.matchAll(/^( *)```\w+\n(.*?)^\1```$/gms)]
      .map(([, indent, block = ""]) => block.replace(new RegExp(`^${indent}`, "gm"), ""))
      .filter((block) => block.includes(text));
    assert.equal(found.length, 1, `${this.#paths.join()} has ${found.length} code blocks with "${text}"`);
    let block = found[0] as string;
    for (const [word, replacement] of Object.entries(replacements)) {
      assert(block.includes(word), `the manual's commands have no "${word}":\n${block}`);
      block = block.replaceAll(word, replacement);
    }
    return block;
  }
}
