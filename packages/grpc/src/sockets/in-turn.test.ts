import { once } from "node:events";
import { createServer, IncomingMessage } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { inTurn } from "./in-turn.js";

test("what follows one request too many is not parsed, and the next client is served", async () => {
  let parsed = 0;
  class Counted extends IncomingMessage {
    constructor(socket: Socket) {
      super(socket);
      parsed++;
    }
  }
  const listener = inTurn(({ url }, response) => url === "/next" && response.end("served"));
  const server = createServer({ IncomingMessage: Counted }, listener).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  socket.resume().write("GET / HTTP/1.1\r\nhost: a\r\n\r\n".repeat(1000));
  await new Promise((resolve) => socket.on("close", resolve));
  expect(parsed).toBeLessThan(110);
  // Node gives it the same parser.
  expect(await (await fetch(`http://127.0.0.1:${port}/next`)).text()).toBe("served");
});
