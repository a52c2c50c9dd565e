import { fchmodSync, fchownSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { copyAccess } from "../rotated-files.js";

vi.mock("node:fs");

test("a new log gets the group and the mode of one whose owner cannot be copied", () => {
  vi.mocked(fchownSync).mockImplementationOnce(() => {
    throw new Error("EPERM");
  });
  copyAccess({ uid: 5, gid: 6, mode: 0o100640 }, 99);
  expect(fchownSync).toHaveBeenLastCalledWith(99, -1, 6);
  expect(fchmodSync).toHaveBeenCalledWith(99, 0o640);
});
