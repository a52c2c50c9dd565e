/** How a member starts, and how it does not. `npm run soak -- operate` has more of it, and Go's member beside. */

import { afterEach, expect, test } from "vitest";
import { removeAll } from "../../harness/operate/program.js";
import { startingRows } from "../../harness/operate/starting.js";

afterEach(removeAll);

test.each(startingRows.filter(({ isSample }) => isSample))("$name", async ({ observe, expected }) => {
  expect(await observe("ours")).toBe(expected);
});
