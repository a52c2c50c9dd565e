/** As much of S3 as backups use, on loopback, with short pages of listings and with faults. It checks no signature. */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";

/**
 * `cut` breaks a download in the middle; `lost` performs the request and drops the response; `html` is a web page.
 * `whole` ignores the range of a download, `shifted` sends a later one, and `stall` falls silent in its middle.
 */
export type S3Fault = "busy" | "denied" | "reset" | "hang" | "cut" | "stall" | "lost" | "html" | "whole" | "shifted";

/** With these the SDK looks nowhere else for credentials, and never asks an instance metadata service. */
export const s3Environment: Readonly<Record<string, string>> = {
  AWS_ACCESS_KEY_ID: "testkey",
  AWS_SECRET_ACCESS_KEY: "testsecret",
  AWS_EC2_METADATA_DISABLED: "true",
  AWS_PROFILE: "",
  AWS_CONFIG_FILE: "/dev/null",
  AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
};

const pageLength = 3;

export class MockS3 {
  readonly objects: Map<string, Buffer> = new Map();
  /** Parts of the multipart uploads that are under way, by key. */
  readonly uploads: Map<string, Buffer[]> = new Map();
  lastAuthorization = "";
  fault: (method: string, url: URL) => S3Fault | undefined = () => undefined;
  readonly #server: Server = createServer((request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });

  static async start(host = "127.0.0.1"): Promise<MockS3> {
    const s3 = new MockS3();
    await new Promise<void>((resolve) => s3.#server.listen(0, host, resolve));
    return s3;
  }

  url(prefix: string): string {
    const { address, port } = this.#server.address() as AddressInfo;
    return `s3://bucket/${prefix}?endpoint=http://${address}:${port}`;
  }

  /** Ends the requests that hang, too. */
  heal(): void {
    this.fault = () => undefined;
    this.#server.closeAllConnections();
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "", headers } = request;
    const url = new URL(request.url ?? "", "http://127.0.0.1");
    const body = await buffer(request);
    this.lastAuthorization = headers.authorization ?? "";
    const fault = this.fault(method, url);
    if (fault === "hang") return;
    if (fault === "reset") return void response.destroy();
    if (fault === "html") return void response.end("<html><body>Welcome</body></html>");
    if (fault === "busy") return void response.writeHead(503).end(errorOf("SlowDown"));
    if (fault === "denied") return void response.writeHead(403).end(errorOf("AccessDenied"));
    const result = this.#perform(method, url, body);
    if (fault === "lost") return void response.destroy();
    if (result === undefined) return void response.writeHead(404).end(errorOf("NoSuchKey"));
    const whole = Buffer.from(result);
    const start =
      fault === "whole" ? 0 : Number(/\d+/.exec(headers.range ?? "")?.[0] ?? 0) + Number(fault === "shifted");
    const rest = whole.subarray(start);
    if (start > 0) response.setHeader("content-range", `bytes ${start}-${whole.length - 1}/${whole.length}`);
    response.writeHead(start > 0 ? 206 : 200, { etag: '"1"', "content-length": rest.length });
    if (fault === "cut") response.write(rest.subarray(0, rest.length >> 1), () => response.socket?.end());
    else if (fault === "stall") response.write(rest.subarray(0, rest.length >> 1));
    else response.end(rest);
  }

  #perform(method: string, { pathname, searchParams: query }: URL, body: Buffer): string | Buffer | undefined {
    const key = decodeURIComponent(pathname).slice("/bucket/".length);
    if (query.has("list-type")) return this.#list(query.get("prefix") ?? "", query.get("continuation-token") ?? "");
    if (method === "GET") return this.objects.get(key);
    if (query.has("uploads")) {
      this.uploads.set(key, []);
      return "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>";
    }
    const parts = this.uploads.get(key) ?? [];
    if (method === "POST") {
      this.objects.set(key, Buffer.concat(parts));
      this.uploads.delete(key);
      return "<CompleteMultipartUploadResult></CompleteMultipartUploadResult>";
    }
    if (method === "DELETE") (query.has("uploadId") ? this.uploads : this.objects).delete(key);
    else if (query.has("uploadId")) parts[Number(query.get("partNumber")) - 1] = body;
    else this.objects.set(key, body);
    return "";
  }

  #list(prefix: string, after: string): string {
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(prefix) && key > after).sort();
    const page = keys.slice(0, pageLength);
    const items = page.map(
      (key) => `<Contents><Key>${key}</Key><Size>${this.objects.get(key)?.length}</Size></Contents>`,
    );
    const next = `<IsTruncated>${keys.length > pageLength}</IsTruncated><NextContinuationToken>${page.at(-1)}</NextContinuationToken>`;
    return `<ListBucketResult><Name>bucket</Name>${next}${items.join("")}</ListBucketResult>`;
  }
}

function errorOf(code: string): string {
  return `<Error><Code>${code}</Code><Message>as the test wants</Message></Error>`;
}
