import { expect, test } from "vitest";
import { derRevocationList as list } from "../../../../harness/certificates/der.js";
import { disallowed, misplaced, revoked, type ShownCertificate } from "./certificate-rules.js";
import { parseRevocationList } from "./revocation-list.js";

function certificate(facts: Partial<ShownCertificate>): ShownCertificate {
  const { ipAddresses = [] } = facts;
  return {
    commonName: undefined,
    dnsNames: [],
    ipAddresses,
    isValidFor: (host) => [...ipAddresses, ...(facts.dnsNames ?? [])].includes(host),
    ...facts,
  };
}

test("a common name or one host name of those allowed is enough", () => {
  const shown = certificate({ commonName: "m1", dnsNames: ["m1.example"] });
  const failed = "client certificate authentication failed";
  expect(disallowed(shown, { allowedCommonNames: [], allowedHostnames: [] })).toBeUndefined();
  expect(disallowed(shown, { allowedCommonNames: ["m0", "m1"], allowedHostnames: [] })).toBeUndefined();
  expect(disallowed(shown, { allowedCommonNames: ["m0"], allowedHostnames: [] })).toBe(failed);
  expect(disallowed(shown, { allowedCommonNames: [], allowedHostnames: ["m0", "m1.example"] })).toBeUndefined();
  expect(disallowed(shown, { allowedCommonNames: [], allowedHostnames: ["m1"] })).toBe(failed);
  expect(disallowed(certificate({}), { allowedCommonNames: ["m0"], allowedHostnames: [] })).toBe(failed);
});

test("a certificate is revoked if it or one shown with it is on the list", () => {
  const long = Uint8Array.of(0x80, ...new Array<number>(200).fill(7));
  const sent = (serials: ReadonlySet<string>) => ["80ff", "1234"].find((serial) => serials.has(serial));
  const refusal = (bytes: Uint8Array) => revoked(parseRevocationList(bytes), sent);
  expect(refusal(list(1))).toBeUndefined();
  expect(refusal(list(1, Uint8Array.of(0x12), long))).toBeUndefined();
  expect(refusal(list(1, long, Uint8Array.of(0x12, 0x34)))).toBe("transport: certificate serial 1234 revoked");
  expect(refusal(list(1, Uint8Array.of(0, 0x80, 0xff)))).toBe("transport: certificate serial 80ff revoked");
  expect(refusal(list(0, Uint8Array.of(0x12, 0x34)))).toBe("x509: unsupported crl version");
  const whole = list(1, Uint8Array.of(0x12, 0x34));
  for (let length = 0; length < whole.length; length++) {
    expect(refusal(whole.subarray(0, length))).toBe("x509: malformed crl");
  }
});

test("a certificate is good where it comes from by its addresses, or by the name service", async () => {
  const noDns = {
    addresses: async (host: string): Promise<string[]> => Promise.reject(new Error(`lookup ${host}: no such host`)),
    names: async (address: string): Promise<string[]> => Promise.reject(new Error(`lookup ${address}: no such host`)),
  };
  const from = (shown: Partial<ShownCertificate>, dns: Partial<typeof noDns> = {}): Promise<string | undefined> =>
    misplaced(certificate(shown), "10.0.0.1", { ...noDns, ...dns });
  expect(await from({})).toBeUndefined();
  expect(await from({ ipAddresses: ["10.0.0.1"] })).toBeUndefined();
  expect(await from({ ipAddresses: ["10.0.0.2", "::1"] })).toBe(
    "x509: certificate is valid for 10.0.0.2, ::1, not 10.0.0.1",
  );
  const named = { ipAddresses: ["10.0.0.2"], dnsNames: ["a.example", "*.example"] };
  expect(await from(named, { names: async () => ["x.y.example."] })).toBeUndefined();
  expect(await from(named, { names: async () => ["a.example"] })).toBeUndefined();
  expect(await from(named, { addresses: async () => ["10.0.0.3", "10.0.0.1"] })).toBeUndefined();
  const never = () => new Promise<string[]>(() => {});
  const shared = { dnsNames: ["dead.example", "a.example"] };
  const oneHangs = { names: never, addresses: async (host: string) => (host === "a.example" ? ["10.0.0.1"] : never()) };
  expect(await from(shared, oneHangs)).toBeUndefined();
  const looked: string[] = [];
  const addresses = async (host: string): Promise<string[]> => {
    looked.push(host);
    return ["10.0.0.3"];
  };
  expect(await from(named, { addresses, names: async () => ["example."] })).toBe(
    'tls: "10.0.0.1" does not match any of DNSNames ["a.example" "*.example"]',
  );
  expect(looked).toEqual(["a.example"]);
  expect(await from(named)).toBe(
    'tls: "10.0.0.1" does not match any of DNSNames ["a.example" "*.example"] (lookup a.example: no such host)',
  );
});
