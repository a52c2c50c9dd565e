/** See find-regressions.ts. */

import { findRegressions } from "./find-regressions.js";

const { failed } = await findRegressions(process.argv.slice(2), (line) => void process.stdout.write(`${line}\n`));
process.exitCode = failed === 0 ? 0 : 1;
