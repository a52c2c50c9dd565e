import { once } from "node:events";
import { type AddressInfo, connect, type Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { expect, test } from "vitest";
import { BoundPort } from "./bound-port.js";
import { canonicalAddress } from "./ip-address.js";
import { bindHost } from "./listen.js";
import { peerOf } from "./peer.js";

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"));

test.each(["0.0.0.0", "::", "0:0::0", ""])(
  "%j accepts both families and shows peers by their own address",
  async (host) => {
    const bound = await BoundPort.bind({ host, port: 0 });
    for (const from of hasIpv6 ? ["127.0.0.1", "::1"] : ["127.0.0.1"]) {
      const accepted = new Promise<Socket>((resolve) => bound.serve(resolve));
      const client = connect({ host: from, port: (bound.address as AddressInfo).port });
      await once(client, "connect");
      const socket = await accepted;
      expect(peerOf(socket).address).toBe(`${from === "::1" ? "[::1]" : from}:${client.localPort}`);
      client.destroy();
      socket.destroy();
    }
    await bound.close();
  },
);

test("without IPv6 an unspecified address stands for IPv4, but a port in use is an error", async () => {
  const failing = (code: string) => (address: string) => {
    if (address === "::") throw new Error(`listen ${code}`);
    return address;
  };
  expect(await bindHost("::", failing("EAFNOSUPPORT"))).toBe("0.0.0.0");
  expect(await bindHost("", failing("Address family not supported by protocol"))).toBe("0.0.0.0");
  await expect(bindHost("0.0.0.0", failing("EADDRINUSE"))).rejects.toThrow("EADDRINUSE");
});

test.each([
  ["2001:DB8:0:0:0:0:0:01", "2001:db8::1"],
  ["::ffff:10.0.0.1", "10.0.0.1"],
  ["::FFFF:a00:1", "10.0.0.1"],
  ["fe80:0::1%eth0", "fe80::1%eth0"],
  ["example.com", "example.com"],
])("%s is %s", (text, canonical) => {
  expect(canonicalAddress(text)).toBe(canonical);
});
