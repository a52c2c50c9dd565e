/** `npm run soak -- doctor` has the other faults, and Go's members. */

import { afterEach, test } from "vitest";
import { alarmsAndHistory, behindProxy, grpcOnlyPort, lostQuorum, replicaAhead } from "../../harness/operate/doctor.js";
import { removeAll } from "../../harness/operate/program.js";

afterEach(removeAll);

test("doctor finds a cluster healthy, then without a quorum, and its commands recover it", () => lostQuorum("ours"));

test.each([false, true])(
  "doctor's commands recover the writes that only a replica has (authentication: %s)",
  (isAuthEnabled) => replicaAhead({ isAuthEnabled }),
);

test("doctor checks the cluster behind a gRPC proxy", () => behindProxy("ours"));

test("doctor sees a member work whose client URL serves only gRPC", () => grpcOnlyPort("ours"));

test("doctor's commands free the space, also when that has been done already", () => alarmsAndHistory("ours"));
