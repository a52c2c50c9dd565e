import { expect, onTestFinished, test, vi } from "vitest";
import { Remover } from "./remover.js";

test("a store that forbids removals gets few requests and causes one warning, and is cleaned up once it allows them", async () => {
  vi.useFakeTimers({ toFake: ["performance"] });
  onTestFinished(() => vi.useRealTimers());
  const [warnings, removed] = [[], []];
  let [requestCount, isDenied] = [0, true];
  const remove = async (file) => {
    requestCount++;
    if (isDenied) throw new Error("AccessDenied");
    removed.push(file);
  };
  const remover = new Remover({ remove }, (message) => warnings.push(message));
  const passSeconds = async (count) => {
    for (let i = 0; i < count; i++) await remover.removeReplaced(undefined).then(() => vi.advanceTimersByTime(1000));
  };
  remover.addReplaced(Array.from({ length: 60 }, (_, i) => ({ path: `${i}` })));
  await passSeconds(3600);
  expect([requestCount, warnings]).toEqual([9, [expect.stringMatching(/^the backup goes on, .*: AccessDenied$/)]]);
  isDenied = false;
  await passSeconds(3600);
  expect(removed).toHaveLength(60);
});
