import { encodeUtf8, kv, messageBytes } from "@etcd-ts/api";
import { expect, test } from "vitest";
import { LoadMeter, Measurement } from "./load-meter.js";

test("requests that wait behind a backlog are measured, although they begin before and end after", () => {
  let nowMs = 0;
  const requests = { hasBacklog: false };
  const meter = new LoadMeter({ clock: { now: () => nowMs }, authentication: { callerOf: () => undefined }, requests });
  const list = (key) => {
    const record = meter.begin({ arrivedMs: nowMs, peer: { address: "10.0.0.1" } }, kv.range);
    record?.received(messageBytes(kv.range.request, { key: encodeUtf8(key) }));
    return record;
  };
  expect(list("/idle/")).toBeUndefined();
  requests.hasBacklog = true;
  const [before, during] = ["/before/", "/during/", "/after/"].map(list);
  before.ended(0);
  const measurement = new Measurement({ depth: 1, limit: 10 });
  nowMs = 1000;
  meter.start(measurement);
  during.sent(5000);
  during.ended(0);
  nowMs = 3000;
  meter.end(measurement);
  const { total, slowest } = measurement.result();
  expect(total).toMatchObject({ requests: 2, sentBytes: 5000 });
  expect(slowest).toMatchObject([
    { key: encodeUtf8("/after/"), microseconds: 3e6 },
    { key: encodeUtf8("/during/"), microseconds: 1e6 },
  ]);
});

test("the connections of a host are added up", () => {
  const measurement = new Measurement({ depth: 1, limit: 10 });
  const request = (address) =>
    measurement.add({ user: "", address, key: undefined }, { requests: 1, receivedBytes: 0, sentBytes: 0, errors: 0 });
  for (let port = 1; port <= 251; port++) request(`10.0.0.1:${port}`);
  for (let i = 0; i < 13; i++) request("[fd00::2]:5000");
  request("@");
  expect(measurement.result().addresses.map(({ name, requests }) => `${Buffer.from(name)} ${requests}`)).toEqual([
    "10.0.0.1 251",
    "fd00::2 13",
    "@ 1",
  ]);
});
