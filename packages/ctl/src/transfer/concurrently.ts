/** Requests in flight at a time. A browser opens six connections to a host, and other requests need one too. */
const inFlightMax = 4;

/** Like `Promise.all(items.map(task))`, with a limited number of tasks running at a time. */
export async function mapConcurrently<Item, Result>(
  items: readonly Item[],
  task: (item: Item) => Promise<Result>,
): Promise<readonly Result[]> {
  const results: Result[] = [];
  const queue = items.entries();
  let hasFailed = false;
  const work = async (): Promise<void> => {
    for (const [index, item] of queue) {
      if (hasFailed) return;
      results[index] = await task(item).catch((error: unknown) => {
        hasFailed = true;
        throw error;
      });
    }
  };
  await Promise.all(Array.from({ length: inFlightMax }, work));
  return results;
}
