import { expect, test } from "vitest";
import { FakeClock } from "../peers/testing/fake-clock.js";
import { Callers } from "./callers.js";

test("a URL counts as leading to this process only while requests arrive at it", async () => {
  const clock = new FakeClock();
  const callers = new Callers(clock, 1000, "");
  callers.noteRequest({ recipientUrl: "http://a:2380" });
  await clock.advance(1000);
  expect(callers.recentlyReachedUrls).toEqual(["http://a:2380"]);
  await clock.advance(1);
  expect(callers.recentlyReachedUrls).toEqual([]);
});

test("a sender's URL is given only if it is valid, and only the latest senders are kept", () => {
  const callers = new Callers(new FakeClock(), 1000, "");
  const send = (id, urls) => callers.noteSender({ "x-server-from": id, "x-peerurls": urls });
  send("a", "http://a:2380,http://b:2380");
  send("b", "not a URL");
  expect([0xan, 0xbn, 0xcn].map((id) => callers.urlOf(id))).toEqual(["http://a:2380", undefined, undefined]);
  for (let id = 100; id < 200; id++) send(String(id), "http://c:2380");
  expect([0xan, 0x199n].map((id) => callers.urlOf(id))).toEqual([undefined, "http://c:2380"]);
});
