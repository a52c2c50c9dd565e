import { expect, test } from "vitest";
import { SharedPeerPort } from "./shared-peer-port.js";

test("each listener is closed once, whether or not a member has taken it over", async () => {
  const closed = [];
  const port = new SharedPeerPort({ serve: async (url) => ({ close: async () => closed.push(url) }) }, {});
  for (const url of ["a", "b"]) await port.listen(url);
  const listener = await port.network.serve("a", () => {});
  await port.close();
  await listener.close();
  expect(closed).toEqual(["a", "b"]);
});
