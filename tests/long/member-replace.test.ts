/** The recipes of docs/operations/replace.md, followed with members of ours. */

import { afterEach, expect, test } from "vitest";
import { removeAll } from "../../harness/operate/program.js";
import { replacingRows } from "../../harness/operate/replacing.js";

afterEach(removeAll);

test.each(replacingRows)(
  "$name",
  async ({ observe, expected }) => {
    expect(await observe("ours")).toBe(expected);
  },
  120_000,
);
