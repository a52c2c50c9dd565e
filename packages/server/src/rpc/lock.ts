/** v3lockpb.Lock. Source: etcd server/etcdserver/api/v3lock/lock.go. */

import { lock } from "@etcd-ts/api";
import { Mutex } from "@etcd-ts/client";
import { type Handlers, unary } from "./method.js";
import { leaseHolder, type OwnClient, serve } from "./own-client.js";

export function lockServices(client: OwnClient): Handlers {
  return new Map([
    unary(lock.lock, (requester, request, respond, bytes) => {
      const name = request.name.slice();
      serve(client, requester, bytes.length, async (context) => {
        const mutex = new Mutex(await leaseHolder(client, request.lease, context), name);
        const header = await mutex.lock(context);
        respond({ header, key: mutex.key });
      });
    }),

    unary(lock.unlock, (requester, request, respond, bytes) => {
      const key = request.key.slice();
      serve(client, requester, bytes.length, async (context) => {
        const { header } = await client.kv.delete(key, context);
        respond({ header });
      });
    }),
  ]);
}
