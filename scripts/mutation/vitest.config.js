/** The project `unit`, with only the test files that stryker.config.js has chosen. */

import all from "../../vitest.config.ts";

const unit = all.test.projects.find(({ test }) => test.name === "unit");

// biome-ignore lint/style/noDefaultExport: Vitest reads the default export.
export default { ...unit, test: { ...unit.test, include: process.env.MUTATION_TESTS.split(",") } };
