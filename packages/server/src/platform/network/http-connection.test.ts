import { once } from "node:events";
import { createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { HttpConnection } from "./http-connection.js";

test.each([
  [{}, true],
  [{ connection: "close" }, false],
])(
  "after a request with the headers %j, a connection that the server keeps is usable: %s",
  async (headers, isUsable) => {
    const server = createServer((socket) => {
      socket.on("error", () => socket.destroy());
      socket.once("data", () => socket.write("HTTP/1.1 204 No Content\r\n\r\n"));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const url = new URL(`http://127.0.0.1:${server.address().port}/`);
    const connection = new HttpConnection({ url: url.href, isSecure: false }, {});
    onTestFinished(() => {
      connection.close();
      server.close();
    });
    await connection.ready;
    const { status } = await connection.exchange(url, { method: "GET", headers, responseBytesMax: 0 });
    expect([status, connection.isUsable()]).toEqual([204, isUsable]);
  },
);
