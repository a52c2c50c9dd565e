/** Heavy but legitimate use of one connection meets backpressure, never a reset or a GOAWAY. */
import { describe, expect, it } from "vitest";
import type { ServerCall } from "../call.js";
import { data, headers, message, request, requestPairs, reset, settings, windowUpdate } from "../testing/frames.js";
import { MemoryServer } from "../testing/memory-server.js";
import { echoTable, sendBytes } from "../testing/tables.js";
import { ErrorCode } from "./protocol.js";

const services = echoTable();

describe("cancellations", () => {
  const limits = { abandonedBurst: 100, abandonedPerSecond: 1000 };

  it("are free once the response has begun", () => {
    const server = MemoryServer.started({ services, limits });
    for (let id = 1; id < 4000; id += 2) {
      server.receive(headers(id, requestPairs("/test.Echo/Bidi")), data(id, message("a")), reset(id, ErrorCode.cancel));
      server.flush();
    }
    expect([server.over, server.limitsReached]).toEqual([undefined, []]);
  });

  it("before the response slow the connection down to a rate, and never close it (CVE-2023-44487)", () => {
    const server = MemoryServer.started({ services, limits });
    for (let id = 1; id < 4000; id += 2) {
      server.receive(headers(id, requestPairs("/test.Echo/Hang")), reset(id, ErrorCode.cancel));
      server.nowMs += server.server.connection.readDelayMs;
    }
    expect(server.nowMs).toBeCloseTo(1900);
    expect(new Set(server.limitsReached)).toEqual(new Set(["abandoned-streams"]));
    server.receive(request(4001, "/test.Echo/Unary", "a"));
    expect(server.said().at(-1)).toBe("headers 4001 grpc-status=0 end");
    expect(server.server.connection.readDelayMs).toBe(0);
  });

  it("by the server of thousands of streams whose messages are still on their way are no protocol error", () => {
    const server = MemoryServer.started({ services });
    const ids = Array.from({ length: 3000 }, (_, i) => 2 * i + 1);
    for (const id of ids) server.receive(headers(id, requestPairs("/no.Such/Method"))).flush();
    server.receive(...ids.map((id) => data(id, message("a"))));
    expect(server.over).toBeUndefined();
  });
});

it("a message may take longer than the body timeout while its parts keep coming", () => {
  const server = MemoryServer.started({ services });
  server.receive(headers(1, requestPairs("/test.Echo/Unary")));
  for (const byte of message("slow")) server.advance(30_000).receive(data(1, Uint8Array.of(byte)));
  expect(server.said()).toContain("headers 1 grpc-status=0 end");
});

describe("large messages on many streams", () => {
  const size = 10_000;

  /** 50 streams with closed windows, each of which wants to send one message. The allowance is five messages. */
  function backlog(): { server: MemoryServer; calls: ServerCall[]; sent: number[] } {
    const calls: ServerCall[] = [];
    const sent: number[] = [];
    const table = new Map(services).set("/test.Echo/Hang", {
      kind: "stream",
      open: (call) => {
        calls.push(call);
        return { onMessage: () => undefined, onHalfClose: () => undefined };
      },
    });
    const server = MemoryServer.started({ services: table, limits: { unsentConnectionBytesMax: 80 * size } }, { 4: 0 });
    for (let i = 0; i < 50; i++) server.receive(headers(2 * i + 1, requestPairs("/test.Echo/Hang")));
    for (const [i, call] of calls.entries()) {
      const send = (): void => {
        if (call.canSend?.(size) !== true) return;
        sent.push(i);
        sendBytes(call, new Uint8Array(size));
      };
      call.onDrain(send);
      send();
    }
    server.frames();
    return { server, calls, sent };
  }

  it("wait in line and all leave as the client reads", () => {
    const { server, calls, sent } = backlog();
    expect(sent).toEqual([0, 1, 2, 3, 4]);
    expect(calls[9]?.canSend?.(100)).toBe(true);
    server.receive(reset(1, ErrorCode.cancel)).frames();
    expect(sent).toHaveLength(6);
    server.receive(settings({ 4: 2 * size }), windowUpdate(0, 100 * size)).frames();
    expect(sent).toEqual(calls.map((_, i) => i));
    expect([server.server.connection.heldBytes, server.limitsReached]).toEqual([0, []]);
  });

  it("get a larger allowance, up to half the cap, while the streams before them are not read", () => {
    const { server, calls, sent } = backlog();
    for (let i = 0; i < 30; i++) server.advance(2500).frames();
    expect(sent).toHaveLength(40);
    expect(calls.some(({ ended }) => ended)).toBe(false);
  });

  it("do not wait for complete responses", () => {
    const { server, calls, sent } = backlog();
    calls[49]?.respondPieces([new Uint8Array(50 * size)]);
    server.receive(reset(1, ErrorCode.cancel)).frames();
    expect(sent).toHaveLength(6);
  });
});
