import { watch } from "@etcd-ts/api";
import { createResponseHeader } from "@etcd-ts/api/etcdserverpb";
import { createEvent } from "@etcd-ts/api/mvccpb";
import fc from "fast-check";
import { expect, it } from "vitest";
import { cutResponse } from "./watch-responses.js";

it("cuts any history at revisions within the size, and a revision only into fragments that were asked for", () => {
  const history = fc.array(fc.array(fc.nat(120), { minLength: 1, maxLength: 5 }), { minLength: 1, maxLength: 12 });
  const sizes = fc.record({
    mergedBytesMax: fc.integer({ min: 1, max: 600 }),
    fragmentBytesMax: fc.option(fc.integer({ min: 1, max: 600 }), { nil: undefined }),
  });
  fc.assert(
    fc.property(history, sizes, (revisions, limits) => {
      const events = revisions.flatMap((lengths, n) =>
        lengths.map((length) => createEvent({ kv: { modRevision: n + 2, value: new Uint8Array(length) } })),
      );
      const responses = cutResponse({ header: createResponseHeader({ revision: 99 }), watchId: 7n, events }, limits);
      expect(responses.flatMap((response) => response.events)).toEqual(events);
      expect(responses.at(-1)?.header?.revision).toBe(99);
      expect(responses.at(-1)?.fragment).not.toBe(true);
      for (const [index, response] of responses.entries()) {
        const own = response.events!.map(({ kv }) => kv!.modRevision!);
        const sizeBytes = watch.watch.response.size(response);
        if (own[0] !== own.at(-1)) expect(sizeBytes).toBeLessThanOrEqual(limits.mergedBytesMax);
        if (own.length > 1) expect(sizeBytes).toBeLessThanOrEqual(limits.fragmentBytesMax ?? sizeBytes);
        const next = responses[index + 1]?.events?.[0]?.kv?.modRevision ?? 100;
        if (response.fragment === true) expect(limits.fragmentBytesMax).toBeDefined();
        else expect(next).toBeGreaterThan(Math.max(own.at(-1)!, response.header!.revision!));
      }
    }),
    { seed: 1, numRuns: 500 },
  );
});
