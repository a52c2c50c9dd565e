import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { serializePipelined } from "./pipelined-requests.js";

test("too many pipelined requests close the connection before they start, and the next client is served", async () => {
  const started: unknown[] = [];
  const listener = serializePipelined(({ url }, response) => {
    started.push(url);
    if (url === "/next") response.end("served");
  });
  const server = createServer(listener).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const socket = connect(port, "127.0.0.1").on("error", () => undefined);
  socket.resume().write("GET / HTTP/1.1\r\nhost: a\r\n\r\n".repeat(1000));
  await new Promise((resolve) => socket.on("close", resolve));
  expect(await (await fetch(`http://127.0.0.1:${port}/next`)).text()).toBe("served");
  expect(started).toEqual(["/", "/next"]);
});
