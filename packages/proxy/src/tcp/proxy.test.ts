import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../../../harness/ports.js";
import { TcpProxy } from "./proxy.js";

/** A client's socket to a member that responds once the client has sent all. */
async function connectThroughProxy(response) {
  const member = createServer({ allowHalfOpen: true }, (socket) =>
    socket.resume().on("end", () => socket.end(response)),
  );
  await once(member.listen(0, "127.0.0.1"), "listening");
  const remotes = [{ host: "127.0.0.1", port: member.address().port, priority: 0, weight: 0 }];
  const port = await freePort();
  const proxy = new TcpProxy({ host: "127.0.0.1", port, remotes, retryDelayMs: 60_000, logger: { log() {} } });
  await proxy.start();
  onTestFinished(() => Promise.all([proxy.close(), member.close()]));
  return connect(port, "127.0.0.1").end("request");
}

test.each([0, 5, 24 << 20])(
  "a client that reads slowly gets all %i bytes of a response, and then its end",
  async (size) => {
    const response = randomBytes(size);
    const chunks = [];
    for await (const chunk of await connectThroughProxy(response)) {
      if (chunks.push(chunk) % 100 === 1) await sleep(50);
    }
    expect(Buffer.concat(chunks).equals(response)).toBe(true);
  },
);
