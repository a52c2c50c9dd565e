import { networkInterfaces } from "node:os";
import { expect, test, vi } from "vitest";
import { defaultHost } from "../host.js";

vi.mock("node:os");

test("the default host is the first IPv4 address that others can reach", () => {
  const lo = [{ address: "127.0.0.1", family: "IPv4", internal: true }];
  const eth0 = [
    { address: "2001:db8::1", family: "IPv6" },
    { address: "192.0.2.1", family: "IPv4" },
  ];
  vi.mocked(networkInterfaces).mockReturnValueOnce({ lo, eth0 }).mockReturnValueOnce({ lo });
  expect([defaultHost(), defaultHost()]).toEqual(["192.0.2.1", undefined]);
});

test("there is no default host where the interfaces may not be listed", () => {
  vi.mocked(networkInterfaces).mockImplementationOnce(() => {
    throw new Error("uv_interface_addresses returned Unknown system error 97");
  });
  expect(defaultHost()).toBeUndefined();
});
