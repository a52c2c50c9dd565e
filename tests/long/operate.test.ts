/** Of `npm run soak -- operate`, rows that need nothing but Node.js and have no test of their own. */

import { afterEach, expect, test } from "vitest";
import { loggingRows } from "../../harness/operate/logging.js";
import { removeAll } from "../../harness/operate/program.js";
import { spaceRows } from "../../harness/operate/space.js";
import { versionRows } from "../../harness/operate/versions.js";

const names = ["lines of the log that tools wait for", "which prefixes take the space", "data of a newer build"];
const rows = new Map([...loggingRows, ...spaceRows, ...versionRows].map((row) => [row.name, row]));

afterEach(removeAll);

test.each(names)("%s", async (name) => {
  const row = rows.get(name);
  expect(await row?.observe("ours")).toBe(row?.expected);
});
