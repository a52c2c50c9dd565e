import { expect, test } from "vitest";
import { ChunkedBody } from "./peer-stream.js";
import { readHead } from "./response-head.js";

const latin1 = (text: string): Buffer => Buffer.from(text, "latin1");

/** What comes out of a body that arrives in pieces of `size` bytes. */
function decoded(
  text: string,
  size: number,
): { readonly text: string; readonly fault: boolean; readonly ended: boolean } {
  let out = "";
  const body = new ChunkedBody((piece) => {
    out += Buffer.from(piece).toString("latin1");
  });
  const bytes = latin1(text);
  for (let at = 0; at < bytes.length; at += size) {
    if (body.push(bytes.subarray(at, at + size)) !== undefined) return { text: out, fault: true, ended: false };
  }
  return { text: out, fault: false, ended: body.hasEnded };
}

test("a chunked body comes out whole, however it is cut on its way", () => {
  const text = "3\r\nabc\r\n10;name=value\r\n0123456789abcdef\r\nA\r\n\r\n\r\n\r\n\r\n\r\n\r\n0\r\n\r\n";
  for (let size = 1; size <= text.length; size++) {
    expect(decoded(text, size), `${size}`).toEqual({
      text: `abc0123456789abcdef${"\r\n".repeat(5)}`,
      fault: false,
      ended: true,
    });
  }
});

test("what is no length is a fault", () => {
  expect(decoded("3\r\nabc\r\nxyz\r\n", 4)).toMatchObject({ text: "abc", fault: true });
  expect(decoded(`${"f".repeat(20)}\r\n`, 4)).toMatchObject({ fault: true });
  expect(decoded(";a=b\r\n", 4)).toMatchObject({ fault: true });
});

test("the head of an answer is read once it is whole", () => {
  const text = "HTTP/1.1 200 OK\r\nX-Server-Version: 3.7.0\r\nTransfer-Encoding: chunked\r\n\r\n";
  for (let size = 0; size < text.length; size++) expect(readHead(latin1(text.slice(0, size)))).toBeUndefined();
  const headers = { "x-server-version": "3.7.0", "transfer-encoding": "chunked" };
  expect(readHead(latin1(`${text}rest`))).toMatchObject({
    status: 200,
    headers,
    framing: "chunked",
    size: text.length,
  });
  expect(readHead(latin1("HTTP/1.0 410 Gone\r\n\r\n"))?.status).toBe(410);
});

test("what is no answer, or too long, is refused", () => {
  for (const text of [
    "SSH-2.0",
    "HTTP/1.1 OK\r\n\r\n",
    "HTTP/1.1 2000\r\n\r\n",
    `HTTP/1.1 200 OK\r\nA: ${"a".repeat(20_000)}`,
  ]) {
    expect(() => readHead(latin1(text)), text.slice(0, 20)).toThrow();
  }
});

test("the values of a repeated header are joined, and a folded line continues its header", () => {
  const lines = ["HTTP/1.1 200 OK", "A: 1", "B: x", "a: 2,", "\t3", "B: x", "Constructor: c", "", ""];
  expect(readHead(latin1(lines.join("\r\n")))?.headers).toEqual({ a: "1, 2, 3", b: "x", constructor: "c" });
});
