import { test } from "vitest";
import { catchUpFromWal } from "../../harness/cluster/wal-catch-up.js";

test("a follower gets what it missed from the WAL of a leader that has restarted", () => catchUpFromWal("ours"));
