/**
 * How the processes that run seeds are started. A run's time is spread over thousands of functions, so most of what can
 * be saved is in the compiler, the garbage collector and the allocator. No setting here changes what a seed does.
 */

export const workerFlags: readonly string[] = [
  // There is a worker for every core, so V8's helper threads would only get in each other's way.
  "--single-threaded",
  // A run leaves nothing behind, so a larger heap is collected less often at the same cost each time.
  "--min-semi-space-size=64",
  "--max-semi-space-size=64",
  "--heap-growing-percent=400",
  // Much of the code runs only now and then, and V8 would discard it and compile it again.
  "--no-flush-bytecode",
  // New seeds take new paths, so functions are optimized many times. These two make each time cheaper.
  "--no-turbo-escape",
  "--max-inlined-bytecode-size-cumulative=200",
  // Node's own code then needs fewer address translations.
  "--use-largepages=silent",
];

/**
 * Each garbage collection frees many thousands of small buffers. With these settings glibc keeps them for the next
 * allocations, in huge pages, and does not return them to the kernel. Other C libraries ignore the variable.
 */
export const workerEnvironment: Readonly<Record<string, string>> = {
  GLIBC_TUNABLES: [
    "glibc.malloc.tcache_count=65535",
    "glibc.malloc.hugetlb=1",
    `glibc.malloc.top_pad=${16 << 20}`,
    `glibc.malloc.mmap_threshold=${32 << 20}`,
    `glibc.malloc.trim_threshold=${1 << 30}`,
  ].join(":"),
};
