import { expect, test, vi } from "vitest";
import { SharedPeerPort } from "./shared-peer-port.js";

test.each([
  [{ code: "old-log", text: "why" }, "old-log"],
  [{ text: "why" }, undefined],
])("a port without a member sends the refusal %j as a header and a body", async (refusal, code) => {
  const serve = vi.fn();
  await new SharedPeerPort({ serve }, { refuse: () => refusal }).listen("http://a:2380");
  const respond = vi.fn();
  serve.mock.calls[0][1]({ target: "/members", respond });
  const [status, headers, body] = respond.mock.calls[0];
  expect([status, headers["x-etcd-ts-absence"], body]).toEqual([503, code, "why\n"]);
});
