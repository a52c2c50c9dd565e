/** WebSockets by the library `ws`, which is loaded when the first client asks for one. */

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Uploader } from "@etcd-ts/grpc";
import type { WebSocket, WebSocketServer } from "ws";
import type { GatewayBudget } from "../../http/gateway-backlog.js";
import type { AcceptWebSocket, WebSocketListener, WebSocketPort } from "../../http/websocket.js";

type Budget = Pick<GatewayBudget, "partialMessages" | "reportLimit">;

/** A client's control frame has two bytes and a mask before its payload. Source: RFC 6455 §5.2. */
const controlHeaderBytes = 6;

/** A client that sends a message above `messageBytesMax` is closed with status 1009, and its address is reported. */
export function webSocketAcceptor(
  messageBytesMax: number,
  onTooLarge?: (address: string) => void,
  budget: Budget = {},
): AcceptWebSocket {
  let loading: Promise<WebSocketServer> | undefined;
  return async (connection, open) => {
    const socket = connection.socket as Socket;
    loading ??= createServer(messageBytesMax);
    try {
      (await loading).handleUpgrade(connection.request as IncomingMessage, socket, Buffer.alloc(0), (webSocket) => {
        const address = socket.remoteAddress ?? "";
        webSocket.on("error", ({ code }: NodeJS.ErrnoException) => {
          if (code === "WS_ERR_UNSUPPORTED_MESSAGE_LENGTH") onTooLarge?.(address);
        });
        countPartialMessages(webSocket, socket, budget);
        socket.resume();
        connect(webSocket, socket, open(portOf(webSocket, socket)));
      });
    } catch (error) {
      socket.destroy();
      throw error;
    }
  };
}

async function createServer(maxPayload: number): Promise<WebSocketServer> {
  const { WebSocketServer } = await import("ws");
  return new WebSocketServer({
    noServer: true,
    clientTracking: false,
    maxPayload,
    // Pongs are sent in `connect`, with backpressure.
    autoPong: false,
    handleProtocols: (offered) => offered.has("Bearer") && "Bearer",
  });
}

/** The library does not say what it holds, so the bytes since the last message are counted. That may miss one chunk. */
function countPartialMessages(webSocket: WebSocket, socket: Socket, budget: Budget): void {
  let heldBytes = 0;
  const uploader: Uploader = {
    setWaiting: undefined,
    refuse() {
      budget.reportLimit?.("partial-messages", socket.remoteAddress ?? "");
      webSocket.terminate();
    },
  };
  const release = (): void => {
    heldBytes = 0;
    budget.partialMessages?.hold(uploader, 0);
  };
  const skip = (payload: Buffer): void => {
    heldBytes = Math.max(0, heldBytes - controlHeaderBytes - payload.length);
  };
  // The library parses each chunk between these two listeners.
  socket.prependListener("data", (chunk: Buffer) => {
    heldBytes += chunk.length;
  });
  socket.on("data", () => budget.partialMessages?.hold(uploader, socket.destroyed ? 0 : heldBytes));
  webSocket.on("message", release).on("close", release).on("ping", skip).on("pong", skip);
}

function portOf(webSocket: WebSocket, socket: Socket): WebSocketPort {
  return {
    send(bytes, { isFinal }) {
      webSocket.send(bytes, { binary: false, fin: isFinal });
      return !socket.writableNeedDrain;
    },
    pause: () => webSocket.pause(),
    resume: () => webSocket.resume(),
    close() {
      const close = (): void => {
        webSocket.resume();
        webSocket.close(1000);
      };
      // The library gives a closing handshake 30 s, which a large last message may need by itself.
      if (socket.writableNeedDrain) socket.once("drain", close);
      else close();
    },
    destroy: () => webSocket.terminate(),
  };
}

function connect(webSocket: WebSocket, socket: Socket, listener: WebSocketListener): void {
  /** Of the pings that come while the client does not read, only the last gets a pong. Source: RFC 6455 §5.5.3. */
  let unacknowledgedPing: Buffer | undefined;
  const pong = (): void => {
    if (unacknowledgedPing === undefined || socket.writableNeedDrain) return;
    webSocket.pong(unacknowledgedPing);
    unacknowledgedPing = undefined;
  };
  webSocket.on("ping", (payload) => {
    unacknowledgedPing = payload;
    pong();
  });
  webSocket.on("message", (data: Buffer) =>
    listener.onMessage(new Uint8Array(data.buffer, data.byteOffset, data.length)),
  );
  socket.on("drain", () => {
    pong();
    listener.onDrain();
  });
  // After an error the library closes the connection with the status that names it.
  webSocket.on("error", () => listener.onClose());
  webSocket.on("close", () => listener.onClose());
}
