/** Creates pods and reports their status through an API server, in protobuf, as the controllers and the kubelets do. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, request } from "node:https";
import { buffer } from "node:stream/consumers";
import type { ApiServer } from "../../harness/clients/kubernetes.js";
import { podPrefix, validPod } from "../large/pods.js";

const protobuf = "application/vnd.kubernetes.protobuf";
const connections = 32;
const requestMsMax = 120_000;
/** The first one in a pod is its own. */
const uidPattern = /[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}/;

export class PodWriter {
  readonly #server: ApiServer;
  readonly #agent: Agent;
  /** By the pod's number. The API server chooses them, and an update must repeat them. */
  readonly #uids: string[] = [];
  readonly #namespaces = new Map<string, Promise<unknown>>();
  #updates = 0;

  /** `ca` is the path of the API server's authority. */
  constructor(server: ApiServer, ca: string) {
    this.#server = server;
    this.#agent = new Agent({ ca: readFileSync(ca), keepAlive: true, maxSockets: connections, scheduling: "fifo" });
  }

  /** Stores running pods, and returns their mean size in bytes. */
  async fill(count: number): Promise<number> {
    let next = 0;
    let bytes = 0;
    const work = async (): Promise<void> => {
      for (let number = next++; number < count; number = next++) {
        await this.#create(number);
        const stored = await this.#report(number, 0);
        bytes += stored.length;
      }
    };
    await Promise.all(Array.from({ length: connections }, work));
    return bytes / count;
  }

  /** Reports that the containers of the next pod have restarted. */
  async update(): Promise<void> {
    const index = this.#updates++;
    await this.#report(index % this.#uids.length, 1 + Math.floor(index / this.#uids.length));
  }

  close(): void {
    this.#agent.destroy();
  }

  async #create(number: number): Promise<void> {
    const { namespace, body } = partsOf(number, 0);
    if (!this.#namespaces.has(namespace)) {
      const object = JSON.stringify({ metadata: { name: namespace } });
      this.#namespaces.set(namespace, this.#send("POST", "", object, "application/json"));
    }
    await this.#namespaces.get(namespace);
    const stored = await this.#send("POST", `/${namespace}/pods?fieldManager=kube-controller-manager`, body);
    this.#uids[number] = uidPattern.exec(stored)?.[0] ?? assert.fail("a stored pod has no uid");
  }

  #report(number: number, version: number): Promise<string> {
    const { namespace, name, body } = partsOf(number, version);
    const path = `/${namespace}/pods/${name}/status?fieldManager=kubelet`;
    return this.#send("PUT", path, body.replace(uidPattern, this.#uids[number] ?? ""));
  }

  /** Both bodies are bytes as Latin-1 characters. */
  async #send(method: "POST" | "PUT", path: string, body: string, type: string = protobuf): Promise<string> {
    const headers = { authorization: `Bearer ${this.#server.token}`, "content-type": type, accept: type };
    const options = { method, headers, agent: this.#agent, signal: AbortSignal.timeout(requestMsMax) };
    const sent = request(`${this.#server.url}/api/v1/namespaces${path}`, options);
    const [response] = (await once(sent.end(body, "latin1"), "response")) as [IncomingMessage];
    const received = (await buffer(response)).toString("latin1");
    assert.equal(response.statusCode, method === "POST" ? 201 : 200, `${method} ${path}: ${received}`);
    return received;
  }
}

function partsOf(number: number, version: number): { namespace: string; name: string; body: string } {
  const { key, value } = validPod(number, version);
  const [namespace = "", name = ""] = key.toString("latin1", podPrefix.length).split("/");
  return { namespace, name, body: value.toString("latin1") };
}
