import { expect, test } from "vitest";
import { diskRoomAt, diskRoomOf, rootMayUseReserve } from "./disk-room.js";

const ext4 = { type: 0xef53, bsize: 4096, blocks: 1_000_000, bfree: 54_096, bavail: 0 };

test("root can write to the blocks that ext4 reserves for it, but not to those that ext4 keeps for itself", () => {
  const reserve = 50_000 * 4096;
  expect(diskRoomOf(ext4, true)).toEqual({ totalBytes: 4_096_000_000, freeBytes: reserve, rootOnlyBytes: reserve });
  expect(diskRoomOf({ ...ext4, bfree: 4096 }, true)?.freeBytes).toBe(0);
  expect(diskRoomOf({ ...ext4, blocks: 10_000, bfree: 700 }, true)?.freeBytes).toBe(500 * 4096);
});

test("other users, and root on other file systems, can write only what is available to all", () => {
  expect(diskRoomOf(ext4, false)?.freeBytes).toBe(0);
  expect(diskRoomOf({ ...ext4, type: 0x6969, bavail: 7 }, true)?.freeBytes).toBe(7 * 4096);
});

test.each([
  { name: "by default", expected: true },
  { name: "in a rootless container", uidMap: "0 1000 1\n", expected: false },
  { name: "if it belongs to another user", options: "rw,resuid=65534", expected: false },
  { name: "with CAP_SYS_RESOURCE", options: "rw,resuid=65534", capabilities: "000001ffffffffff", expected: true },
])("root may use the reserve $name: $expected", ({ uidMap = "0 0 4294967295\n", options = "rw", ...row }) => {
  const status = `CapPrm:\t000001ffffffffff\nCapEff:\t${row.capabilities ?? "000001fffeffffff"}\n`;
  const mounts = `1 1 8:1 / / rw - ext4 /dev/sda1 rw,resuid=5\n2 1 259:300 / /data rw - ext4 /dev/nvme0n1 ${options}\n`;
  expect(rootMayUseReserve(0x11032c, { uidMap, status, mounts })).toBe(row.expected);
});

test("blocks are counted in frsize where Node gives it", () => {
  const mount = { type: 0x65735546, bsize: 1 << 20, frsize: 4096, blocks: 25_600, bfree: 6400, bavail: 6400 };
  expect(diskRoomOf(mount, true)).toEqual({ totalBytes: 100 << 20, freeBytes: 25 << 20, rootOnlyBytes: 0 });
});

test("the space is unknown where a file system counts no blocks, or cannot be asked", () => {
  expect(diskRoomOf({ ...ext4, blocks: 0 }, true)).toBeUndefined();
  expect(diskRoomAt("/no/such/directory")).toBeUndefined();
});
