import { expect, test, vi } from "vitest";
import { FakeLogger } from "../peers/testing/fake-network.js";
import { MemberEnd } from "./member-end.js";

test("without onFailure, the first failure is logged and ends the process without a clean stop", () => {
  const [logger, exit] = [new FakeLogger(), vi.fn()];
  const end = new MemberEnd({ logger, process: { exit } }, { onFailure: undefined, close: expect.unreachable });
  for (const text of ["first", "second"]) end.failed(new Error(text));
  expect(logger.at("fatal")).toEqual(["member stopped: it cannot go on safely: first"]);
  expect(exit.mock.calls).toEqual([[1]]);
});
