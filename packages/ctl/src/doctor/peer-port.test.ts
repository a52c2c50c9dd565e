import { expect, test } from "vitest";
import { checkPeerPort } from "./peer-port.js";

test.each([
  ["http://10.0.0.1:2380", true, "", true],
  ["http://etcd-0.etcd:2380", false, "--client-cert-auth=true", true],
  ["https://10.0.0.1:2380", true, "--peer-auto-tls", true],
  ["http://10.0.0.1:2380", false, "--client-cert-auth=false --trusted-ca-file=", false],
  ["https://10.0.0.1:2380", true, "", false],
  ["https://10.0.0.1:2380", true, "--peer-auto-tls --peer-cert-file=c", false],
  ["http://localhost:2380", true, "", false],
  ["http://127.0.0.2:2380", true, "", false],
  ["http://[::1]:2380", true, "", false],
  ["http://localhost:2380", true, "--listen-peer-urls http://0.0.0.0:2380", true],
  ["https://10.0.0.1:2380", true, "--listen-peer-urls=https://10.0.0.1:2380,http://[::]:2381", true],
  ["http://localhost:2380", true, "--listen-peer-urls=http://127.0.0.1:2380", false],
  ["http://localhost:2380", false, "--listen-peer-urls=http://0.0.0.0:2380", false],
  ["unix://peer:2380", true, "", false],
])("%s, clients restricted: %s, flags %j: warns: %s", (url, restrictsClients, flags, warns) => {
  const members = [{ id: "1", name: "m1", peerUrls: [url], clientUrls: ["https://10.0.0.1:2379"], probe: {} }];
  const results = checkPeerPort({ members, restrictsClients, argumentsOf: () => flags.split(" ") });
  expect(results).toMatchObject(warns ? [{ severity: "warning", message: expect.stringContaining("of m1 ") }] : []);
});

test.each([true, false])("a member without flags reports that its peer port is open: %s", (isPeerPortOpen) => {
  const probe = { view: { security: { isPeerPortOpen } } };
  const members = [{ id: "1", name: "m1", peerUrls: ["http://localhost:2380"], clientUrls: [], probe }];
  expect(checkPeerPort({ members, restrictsClients: true, argumentsOf: () => [] })).toHaveLength(
    Number(isPeerPortOpen),
  );
});
