import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { type AddressInfo, connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect, it, onTestFinished } from "vitest";
import { StatusCode } from "../call.js";
import { clientPreface } from "../core/protocol.js";
import type { HttpExchange } from "../http.js";
import { testCertificate } from "../testing/certificate.js";
import { echoTable, writer } from "../testing/tables.js";
import { unary } from "../unary.js";
import { GrpcChannel } from "./channel.js";
import { isRefusal, isRefusalText } from "./refusal.js";
import { GrpcServer, type PortService } from "./server.js";

async function start(service: PortService = {}) {
  const state: { why?: string | undefined; onExchange: (exchange: HttpExchange) => void } = {
    onExchange: (exchange) => exchange.respond(200, {}, "served"),
  };
  const server = new GrpcServer({
    services: echoTable(),
    http: (exchange) => void state.onExchange(exchange),
    refusal: () => state.why,
  });
  onTestFinished(() => server.close(0));
  const { port } = (await server.listen({ host: "127.0.0.1", port: 0, ...service })) as AddressInfo;
  return { server, state, target: { host: "127.0.0.1", port }, url: `http://127.0.0.1:${port}` };
}

function call(channel: GrpcChannel, method: string, text: string) {
  const bytes = new TextEncoder().encode(text);
  return unary(channel, `/test.Echo/${method}`, { sizeBytes: bytes.length, write: writer(bytes), decode: () => {} });
}

it("fails calls as unavailable, ends their connection, and refuses new ones until the reason is gone", async () => {
  const { server, state, target, url } = await start();
  const open = new GrpcChannel({ target });
  const hanging = call(open, "Hang", "");
  await expect(call(open, "Fail", "15 lost")).rejects.toMatchObject({ code: StatusCode.dataLoss });
  state.why = "go elsewhere";
  await expect(call(open, "Fail", "15 lost")).rejects.toMatchObject({ code: 14, message: "go elsewhere" });
  server.dismissRefused();
  await expect(hanging).rejects.toMatchObject({ code: 14, unprocessed: false });

  await expect(call(new GrpcChannel({ target }), "Unary", "")).rejects.toMatchObject({ code: 14, unprocessed: true });
  await expect(new GrpcChannel({ target }).connect()).rejects.toSatisfy(
    ({ message }: Error) => isRefusalText(message) && message.endsWith("go elsewhere"),
  );
  const socket = connect(target).end(clientPreface);
  expect(isRefusal((await once(socket, "data"))[0])).toBe(true);
  expect(await (await fetch(url)).text()).toBe("served");

  state.why = undefined;
  await call(new GrpcChannel({ target }), "Unary", "");
  expect(isRefusal((await once(connect(target).end(clientPreface), "data"))[0])).toBe(false);
});

it("lets a browser finish its exchange over HTTP/2, and gives it HTTP/1.1 afterwards", async () => {
  const { key, cert } = testCertificate();
  const { server, state, target, url } = await start({ tls: { key, cert } });
  const session = connectHttp2(url.replace("http", "https"), { ca: cert });
  const goAway = once(session, "goaway");
  state.onExchange = (exchange) => {
    state.why = "go elsewhere";
    setImmediate(() => server.dismissRefused());
    void goAway.then(() => exchange.respond(500, {}, "the cause"));
  };
  expect(String((await once(session.request({ ":path": "/" }), "data"))[0])).toBe("the cause");

  const browser = connectTls({ ...target, ca: cert, ALPNProtocols: ["h2", "http/1.1"] });
  await once(browser, "secureConnect");
  expect(browser.alpnProtocol).toBe("http/1.1");
  const channel = new GrpcChannel({ target, tls: { ca: cert } });
  await expect(channel.connect()).rejects.toSatisfy((error: Error) => isRefusalText(error.message));
});

it("does not report the clients that it refuses as failed handshakes", async () => {
  const { key, cert } = testCertificate();
  const failures: string[] = [];
  const guard = { admits: async () => true, handshakeFailed: ({ code }) => void failures.push(code) };
  const { state, target } = await start({ tls: { key, cert }, guard });
  await once(connectTls({ ...target, ca: cert, ALPNProtocols: ["unknown"] }), "error");
  state.why = "go elsewhere";
  await once(connectTls({ ...target, ca: cert, ALPNProtocols: ["h2"] }), "error");
  connect(target)
    .on("error", () => {})
    .end("GET / HTTP/1.1\r\n\r\n");
  await expect.poll(() => failures.at(-1)).toBe("ERR_SSL_HTTP_REQUEST");
  expect(failures).toEqual(["ERR_SSL_NO_APPLICATION_PROTOCOL", "ERR_SSL_HTTP_REQUEST"]);
});

it("leaves a port alone that serves no gRPC", async () => {
  const { state, url } = await start({ only: "http" });
  state.why = "go elsewhere";
  expect(String((await once(connectHttp2(url).request({ ":path": "/" }), "data"))[0])).toBe("served");
});
