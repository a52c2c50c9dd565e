import { expect, test } from "vitest";
import { data, frame, headers, message, request, requestPairs, reset } from "../testing/frames.js";
import { MemoryServer } from "../testing/memory-server.js";
import { ErrorCode, Flag, FrameType, readUint32 } from "./protocol.js";

const path = "/t.T/Call";
const busy = { code: 2, message: "busy" };
const refusal = (id) => `headers ${id} :status=200 content-type=application/grpc grpc-status=2 grpc-message=busy end`;
const serverOf = (handle) => MemoryServer.started({ services: new Map([[path, { kind: "request", handle }]]) });

test("a call that ends later is over at once, and its client gets the status when it is due", () => {
  const ended = [];
  const server = serverOf((call) => {
    call.endLater(busy, 500);
    ended.push(call.ended);
  });
  server.receive(request(1, path, "a", [["grpc-timeout", "2S"]]), request(3, path, "b"));
  // The end of this request comes after its message.
  server.receive(headers(5, requestPairs(path)), data(5, message("c")), data(5, new Uint8Array(), { endStream: true }));
  server.receive(reset(3, ErrorCode.cancel));
  expect(ended).toEqual([true, true, true]);
  expect(server.advance(490).said()).toEqual([]);
  expect(server.advance(3000).said()).toEqual([refusal(1), refusal(5)]);
  expect(server.server.connection.streamCount).toBe(0);
});

test("requests that differ in their timeout alone each have their own", () => {
  const seen = [];
  const server = serverOf((call) => seen.push([call.timeoutMs, call.header("token")]));
  const timed = (id, timeout, token) =>
    request(id, path, "", [
      ["grpc-timeout", timeout],
      ["token", token],
    ]);
  server.receive(timed(1, "2S", "a"), timed(3, "70m", "a"), timed(5, "70m", "b"), timed(7, "9S", "a"));
  server.receive(timed(9, "0m", "a"), timed(11, "1x", "a"));
  expect(seen).toEqual([
    [2000, "a"],
    [70, "a"],
    [70, "b"],
    [9000, "a"],
  ]);
  expect(server.said()).toEqual([expect.stringContaining("grpc-status=4"), expect.stringContaining("malformed")]);
});

test("the time that a call has waited in its socket counts towards its deadline", () => {
  const lags = [];
  const server = serverOf((call) => lags.push(call.arrivedMs - call.startedMs));
  const callAt = (id, nowMs) =>
    server.advance(nowMs - server.nowMs).receive(request(id, path, "", [["grpc-timeout", "5S"]]));
  const { connection } = server.server;
  connection.fellBehind(0);
  const acknowledgement = frame(FrameType.ping, Flag.ack, 0, server.frames()[0].payload);
  // The client is slow to acknowledge, but the server has read all that it has sent.
  callAt(1, 300);
  for (const nowMs of [500, 550, 900]) connection.fellBehind(nowMs);
  expect(server.frames()).toHaveLength(2);
  callAt(3, 1000);
  server.receive(acknowledgement);
  callAt(5, 1000);
  server.receive(acknowledgement, acknowledgement);
  callAt(7, 1000);
  expect(lags).toEqual([0, 900, 400, 0]);
  expect(server.advance(4200).said()).toEqual([expect.stringMatching(/^headers 3 .*grpc-status=4/)]);
});

test("of the calls that have expired unread, one in an interval is handled, and nothing is kept of the others", () => {
  const handled = [];
  const server = serverOf((call) => {
    handled.push(call.timeoutMs);
    call.end(busy);
  });
  const { connection } = server.server;
  connection.fellBehind(0);
  server.advance(3000);
  connection.fellBehind(3000);
  server.frames();
  const timed = (id, timeout) => request(id, path, "", [["grpc-timeout", timeout]]);
  server.receive(timed(1, "2S"), timed(3, "2S"), timed(5, "2S"), timed(7, "9S"), request(9, path, ""));
  expect(handled).toEqual([2000, 9000, undefined]);
  const expired = (id) => expect.stringMatching(new RegExp(`^headers ${id} .*grpc-status=4`));
  expect(server.said()).toEqual([refusal(1), expired(3), expired(5), refusal(7), refusal(9)]);
  expect(connection.streamCount).toBe(0);
  expect(server.receive(reset(3, ErrorCode.cancel)).said()).toEqual([]);
});

test.each([
  [0, 0],
  [100, 3000],
])("beside %d other calls, a request whose parts are 3 s apart has a lag of %d ms", (others, lagMs) => {
  const lags = [];
  const server = serverOf((call) => lags.push(call.arrivedMs - call.startedMs));
  for (let count = 0; count < others; count++) server.receive(request(2 * count + 1, path, ""));
  const bytes = request(1001, path, "value", [["grpc-timeout", "5S"]]);
  server.receive(bytes.subarray(0, -1));
  server.advance(3000).receive(bytes.subarray(-1));
  expect(lags.at(-1)).toBe(lagMs);
});

/** It refuses the requests that begin with "n". */
function screeningServer() {
  const seen = [];
  const judge = (stage) => (call, bytes) => {
    seen.push(`${stage} ${bytes.length}${call.isScreened ? " screened" : ""}`);
    if (bytes[0] === "n".charCodeAt(0)) call.endLater(busy, call.arrivedMs + 500);
    else if (stage === "whole") call.end({ code: 0, message: "" });
  };
  const services = new Map([
    [path, { kind: "request", handle: judge("whole"), screen: judge("beginning") }],
    ["/t.T/Watch", { kind: "stream", open: () => ({ onMessage: () => {}, onHalfClose: () => {} }) }],
  ]);
  const server = MemoryServer.started({ services });
  /** The changes of the initial window, and the streams that got more. */
  const windows = () =>
    server.frames().flatMap(({ type, streamId, payload }) => {
      if (type === FrameType.settings) return [`initial ${readUint32(payload, 2)}`];
      return type === FrameType.windowUpdate ? [`${streamId} +${readUint32(payload, 0)}`] : [];
    });
  return { server, seen, windows };
}

const fullWindow = 512 * 1024;
const large = (letter) => letter.repeat(15_000);

test("after a large request is refused, only admitted calls and open streams get more than 2 KiB", () => {
  const { server, seen, windows } = screeningServer();
  server.receive(headers(1, requestPairs("/t.T/Watch")), request(3, path, large("n")));
  expect(windows()).toEqual(["initial 2048", `1 +${fullWindow - 2048}`]);

  const begin = (id, letter) => [headers(id, requestPairs(path)), data(id, message(large(letter)).subarray(0, 2048))];
  server.receive(...begin(5, "n"), ...begin(7, "y"), request(9, path, "y"));
  expect(windows()).toEqual([`7 +${fullWindow}`]);
  server.receive(data(7, message(large("y")).subarray(2048), { endStream: true }));
  expect(seen).toEqual(["whole 15000", "beginning 2043", "beginning 2043", "whole 1", "whole 15000 screened"]);
  server.frames();
  expect(server.advance(600).said()).toEqual([refusal(3), refusal(5), "resetStream 5 NO_ERROR"]);
});

test("the windows are wide again soon after the last refusal, and a stream is given its window only once", () => {
  const { server, seen, windows } = screeningServer();
  server.receive(headers(1, requestPairs("/t.T/Watch")), request(3, path, large("n")));
  windows();
  server.advance(7100);
  expect(windows()).toEqual([`initial ${fullWindow}`]);
  server.receive(headers(5, requestPairs(path)), data(5, message(large("n")).subarray(0, 2048)));
  expect(seen).toEqual(["whole 15000"]);
  server.receive(request(7, path, large("n")));
  expect(windows()).toEqual(["initial 2048", `5 +${fullWindow}`]);
});

test("a connection in use gets its wide windows back two seconds after the last refusal", () => {
  const { server, windows } = screeningServer();
  server.receive(request(1, path, large("n")));
  server.advance(1900).receive(request(3, path, "y"));
  expect(windows()).toEqual(["initial 2048"]);
  server.advance(100).receive(request(5, path, "y"));
  expect(windows()).toEqual([`initial ${fullWindow}`]);
});

test("refusing a small request leaves the windows as they are", () => {
  const { server, seen, windows } = screeningServer();
  server.receive(request(1, path, "n".repeat(2000)));
  expect([seen, windows()]).toEqual([["whole 2000"], []]);
});

test("large requests that have expired unread leave the windows as they are", () => {
  const { server, seen, windows } = screeningServer();
  const { connection } = server.server;
  connection.fellBehind(0);
  server.advance(3000);
  connection.fellBehind(3000);
  server.receive(...[1, 3, 5].map((id) => request(id, path, large("y"), [["grpc-timeout", "2S"]])));
  expect([seen, windows(), connection.streamCount]).toEqual([["whole 15000"], [], 0]);
});
