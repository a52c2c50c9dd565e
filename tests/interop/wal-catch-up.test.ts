import { test } from "vitest";
import { catchUpFromWal } from "../../harness/cluster/wal-catch-up.js";

test("a Go follower gets what it missed from the WAL of a leader that has restarted", () => catchUpFromWal("go"));
