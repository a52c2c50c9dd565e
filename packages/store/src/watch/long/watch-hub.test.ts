import { describe, it } from "vitest";
import { fakeStore, mvccStore, runScenarios } from "../testing/run-scenarios.js";

describe("the watch hub gives every watcher every event or one cancellation", () => {
  it("in 280 000 random commands on a fake store", () => {
    runScenarios(fakeStore, { seed: 1, numRuns: 2500, commandsMax: 150 });
  });

  it("in 110 000 random commands on the real store", () => {
    runScenarios(mvccStore, { seed: 2, numRuns: 1000, commandsMax: 150 });
  });
});
