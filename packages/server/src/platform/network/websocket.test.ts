import { once } from "node:events";
import { GrpcServer } from "@etcd-ts/grpc";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { guarding, type MemberExchange } from "../../http/guarded-exchange.js";
import { withWebSockets } from "../../http/websocket.js";
import { LogLines } from "../../rpc/testing/fake-call.js";
import { webSocketAcceptor } from "./websocket.js";

async function connect() {
  const [logger, exchanges] = [new LogLines(), [] as MemberExchange[]];
  const handler = withWebSockets((exchange) => exchanges.push(exchange), webSocketAcceptor(1000), logger);
  const server = new GrpcServer({ services: new Map(), http: guarding(handler, logger) });
  const { port } = await server.listen({ host: "127.0.0.1", port: 0 });
  const client = new WebSocket(`ws://127.0.0.1:${port}/`);
  onTestFinished(async () => {
    client.terminate();
    await server.close(0);
  });
  await once(client, "open");
  return { client, exchange: exchanges[0]! };
}

test("a paused WebSocket still sends, and delivers its requests when it is resumed", async () => {
  const { client, exchange } = await connect();
  let received = "";
  exchange.receive({
    isStream: true,
    onData: (bytes) => {
      received += Buffer.from(bytes);
    },
  });
  exchange.pauseReceiving();
  client.send("request");
  for (let round = 0; round < 3; round++) {
    exchange.send(Buffer.from("event\n"));
    await once(client, "message");
  }
  expect(received).toBe("");
  exchange.resumeReceiving();
  await expect.poll(() => received).toBe("request\n");
});

test("a response that is given up does not look complete", async () => {
  const { client, exchange } = await connect();
  const messages: unknown[] = [];
  client.on("message", (message) => messages.push(message));
  exchange.send(Buffer.from('{"half":'));
  exchange.abort();
  const [code] = await once(client, "close");
  expect([code, messages]).toEqual([1006, []]);
});
