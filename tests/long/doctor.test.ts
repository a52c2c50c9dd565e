/** `npm run soak -- doctor` has the other faults, and Go's members. */

import { afterEach, test } from "vitest";
import { lostQuorum } from "../../harness/operate/doctor.js";
import { removeAll } from "../../harness/operate/program.js";

afterEach(removeAll);

test("doctor finds a cluster healthy, then without a quorum, and its commands recover it", () => lostQuorum("ours"));
