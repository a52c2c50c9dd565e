import { expect, test } from "vitest";
import { ResponseReader } from "./http-response.js";

/** Reads the text in pieces of every size, which must all give the same result. */
function read(text, { closes = false, responseBytesMax = 100 } = {}) {
  const bytes = Buffer.from(text, "latin1");
  const results = [];
  for (let size = 1; size <= bytes.length; size++) {
    let signs = 0;
    const reader = new ResponseReader({ responseBytesMax, onSign: () => signs++ });
    let response;
    for (let at = 0; at < bytes.length; at += size) {
      expect(response).toBeUndefined();
      response = reader.push(bytes.subarray(at, at + size));
    }
    if (closes) response ??= reader.end();
    results.push(response && [response.status, String(response.body), reader.allowsAnother, signs]);
  }
  for (const result of results) expect(result).toEqual(results[0]);
  return results[0];
}

const ok = "HTTP/1.1 200 OK\r\n";
const chunked = `${ok}Transfer-Encoding: chunked\r\n\r\n`;

test.each([
  ["a length", `${ok}Content-Length: 2\r\n\r\nab`, [200, "ab", true, 0]],
  ["an empty body", `${ok}Content-Length: 0\r\n\r\n`, [200, "", true, 0]],
  ["status 204", "HTTP/1.1 204 No Content\r\n\r\n", [204, "", true, 0]],
  ["chunks", `${chunked}1\r\na\r\n4\r\n\r\n\r\n\r\n0\r\n\r\n`, [200, "a\r\n\r\n", true, 0]],
  ["trailers", `${chunked}1\r\na\r\n0\r\nx: y\r\n\r\n`, [200, "a", true, 0]],
  [
    "interim responses",
    `${"HTTP/1.1 102 Processing\r\n\r\n".repeat(2)}${ok}Content-Length: 1\r\n\r\na`,
    [200, "a", true, 2],
  ],
  ["the wish to close", `${ok}Connection: close\r\nContent-Length: 1\r\n\r\na`, [200, "a", false, 0]],
  ["the same length twice", `${ok}Content-Length: 1\r\nContent-Length: 1, 1\r\n\r\na`, [200, "a", true, 0]],
  [
    "the wish to close in the first of two headers",
    `${ok}Connection: close\r\nConnection: x\r\nContent-Length: 1\r\n\r\na`,
    [200, "a", false, 0],
  ],
  [
    "chunks and a length",
    `${ok}Content-Length: 9\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n`,
    [200, "a", false, 0],
  ],
  ["HTTP/1.0", "HTTP/1.0 400 Bad Request\r\nContent-Length: 1\r\n\r\na", [400, "a", false, 0]],
])("a response with %s ends with its last byte", (_name, text, result) => {
  expect(read(text)).toEqual(result);
});

test("a body without a length ends with its connection", () => {
  expect(read(`${ok}\r\nab`)).toBeUndefined();
  expect(read(`${ok}\r\nab`, { closes: true })).toEqual([200, "ab", false, 0]);
});

test.each(["x-chunked", "chunked\r\nTransfer-Encoding: gzip"])(
  "so does one with the coding %j, whatever its length",
  (coding) => {
    const text = `${ok}Content-Length: 1\r\nTransfer-Encoding: ${coding}\r\n\r\nab`;
    expect(read(text, { closes: true })).toEqual([200, "ab", false, 0]);
  },
);

test.each([ok, `${ok}Content-Length: 3\r\n\r\nab`, `${chunked}1\r\na\r\n`])("%j is no response", (text) => {
  expect(read(text, { closes: true })).toBeUndefined();
});

test("bytes behind a response spoil the connection", () => {
  const reader = new ResponseReader({ responseBytesMax: 1 });
  expect(String(reader.push(Buffer.from(`${ok}Content-Length: 1\r\n\r\nab`)).body)).toBe("a");
  expect(reader.allowsAnother).toBe(false);
});

test.each([
  [`${ok}Content-Length: -1\r\n\r\n`, "not a number"],
  [`${ok}Content-Length: 2\r\nContent-Length: 1\r\n\r\nab`, "different values"],
  [`${ok}Content-Length: 1, 2\r\n\r\nab`, "different values"],
  [`${ok}Content-Length:\r\n\r\n`, "not a number"],
  [`${ok}Content-Length 1\r\n\r\n`, "has no name"],
  ["HTTP/1.1 101 Switching Protocols\r\n\r\n", "not requested"],
  [`${ok}Content-Length: 3\r\n\r\nabc`, "exceeds 2 bytes"],
  [`${chunked}3\r\nabc`, "exceeds 2 bytes"],
  [`${chunked}x\r\n`, "chunked encoding"],
  ["SSH-2.0\r\n", "not HTTP"],
])("%j is refused", (text, why) => {
  expect(() => read(text, { responseBytesMax: 2 })).toThrow(why);
});
