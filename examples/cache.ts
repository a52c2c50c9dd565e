/** Reads without a round trip: a copy of all prices, kept up to date. Try: etcdctl put prices/apple 3; curl localhost:8080/apple */

import { createServer } from "node:http";
import { connect, json } from "@etcd-ts/client";

const [endpoint, port = "8080"] = process.argv.slice(2);
const prices = await connect(endpoint).keyspace("prices/", json<number>()).view();
const report = (): void => console.log(`${prices.size} prices`);
prices.on("change", report);

createServer((request, response) => {
  response.end(`${prices.get((request.url ?? "").slice(1)) ?? "not for sale"}\n`);
}).listen(Number(port), "127.0.0.1", report);
