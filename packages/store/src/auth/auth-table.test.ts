import { encodeBase64 } from "@etcd-ts/api";
import { decodeRole, decodeUser } from "@etcd-ts/api/authpb";
import type { InternalRaftRequestInit } from "@etcd-ts/api/etcdserverpb";
import { decodeAuthRoleGetResponse, decodeAuthStatusResponse } from "@etcd-ts/api/etcdserverpb";
import { describe, expect, test } from "vitest";
import { bytes, reasonOf, StoreFixture, text } from "../testing/store-fixture.js";
import { AuthTable } from "./auth-table.js";

/** "done", or why not. */
function change(store: StoreFixture, request: InternalRaftRequestInit): string {
  const outcome = store.apply(request);
  return outcome.kind === "auth" ? "done" : reasonOf(outcome);
}

function row(store: StoreFixture, bucket: "auth" | "authUsers" | "authRoles", key: string): string | undefined {
  const value = store.backend.get(bucket, bytes(key));
  return value === undefined ? undefined : Buffer.from(value).toString("hex");
}

const hashedPassword = encodeBase64(bytes("$2a$hash"));

describe("users", () => {
  test("are stored in etcd's bytes", () => {
    const store = new StoreFixture();
    expect(row(store, "auth", "authRevision")).toBe("0000000000000001");
    expect(row(store, "auth", "authEnabled")).toBeUndefined();
    expect(change(store, { authUserAdd: { name: "u", hashedPassword } })).toBe("done");
    // name, password and the options, which are there though empty.
    expect(row(store, "authUsers", "u")).toBe("0a0175120824326124686173682200");
    expect(change(store, { authUserAdd: { name: "v", options: { noPassword: true }, hashedPassword } })).toBe("done");
    expect(row(store, "authUsers", "v")).toBe("0a017622020801");
    expect(row(store, "auth", "authRevision")).toBe("0000000000000003");
  });

  test("have their roles in byte order, each once", () => {
    const store = new StoreFixture();
    change(store, { authUserAdd: { name: "u", hashedPassword } });
    for (const name of ["b", "\u{10000}", "\uffff", "a"]) change(store, { authRoleAdd: { name } });
    for (const role of ["b", "\u{10000}", "\uffff", "root", "a", "b"]) {
      expect(change(store, { authUserGrantRole: { user: "u", role } })).toBe("done");
    }
    const user = decodeUser(store.backend.get("authUsers", bytes("u"))?.slice() ?? bytes(""));
    expect(user.roles).toEqual(["a", "b", "root", "\uffff", "\u{10000}"]);
    expect(text(user.password)).toBe("$2a$hash");
    // A role that was there already is no change.
    expect(row(store, "auth", "authRevision")).toBe("000000000000000b");
  });

  test("lose a role that is deleted", () => {
    const store = new StoreFixture();
    for (const name of ["u", "v"]) change(store, { authUserAdd: { name, hashedPassword } });
    change(store, { authRoleAdd: { name: "r" } });
    change(store, { authUserGrantRole: { user: "u", role: "r" } });
    const before = row(store, "authUsers", "v");
    expect(change(store, { authRoleDelete: { role: "r" } })).toBe("done");
    expect(row(store, "authUsers", "u")).toBe(before?.replace("0a0176", "0a0175"));
  });

  test("are refused in etcd's order", () => {
    const store = new StoreFixture();
    expect(change(store, { authUserAdd: {} })).toBe("userEmpty");
    expect(change(store, { authUserAdd: { name: "u", hashedPassword: "!" } })).toBe("noPasswordUser");
    change(store, { authUserAdd: { name: "u", hashedPassword } });
    expect(change(store, { authUserAdd: { name: "u", hashedPassword: "!" } })).toBe("userAlreadyExist");
    expect(change(store, { authUserGrantRole: { user: "w", role: "r" } })).toBe("userNotFound");
    expect(change(store, { authUserGrantRole: { user: "u", role: "r" } })).toBe("roleNotFound");
    expect(change(store, { authUserRevokeRole: { name: "u", role: "r" } })).toBe("roleNotGranted");
    expect(change(store, { authUserDelete: { name: "w" } })).toBe("userNotFound");
    expect(row(store, "auth", "authRevision")).toBe("0000000000000002");
  });
});

describe("roles", () => {
  const grant = (store: StoreFixture, key: string, rangeEnd: string, permType: 0 | 1 | 2): string =>
    change(store, {
      authRoleGrantPermission: { name: "r", perm: { permType, key: bytes(key), rangeEnd: bytes(rangeEnd) } },
    });

  test("keep permissions in order of their keys, and update only the first of a key", () => {
    const store = new StoreFixture();
    change(store, { authRoleAdd: { name: "r" } });
    for (const [key, end] of [
      ["b", "c"],
      ["a", ""],
      ["b", "d"],
      ["b", "c"],
      ["b", "d"],
    ] as const)
      grant(store, key, end, 2);
    const role = decodeRole(store.backend.get("authRoles", bytes("r"))?.slice() ?? bytes(""));
    expect(role.keyPermission.map(({ key, rangeEnd }) => `${text(key)}-${text(rangeEnd)}`)).toEqual([
      "a-",
      "b-c",
      "b-d",
      "b-d",
    ]);
    expect(change(store, { authRoleRevokePermission: { role: "r", key: bytes("b"), rangeEnd: bytes("d") } })).toBe(
      "done",
    );
    const response = store.apply({ authRoleGet: { role: "r" } });
    expect(response.kind === "auth" && decodeAuthRoleGetResponse(response.response).perm.length).toBe(2);
  });

  test("take ranges that hold keys only", () => {
    const store = new StoreFixture();
    expect(change(store, { authRoleGrantPermission: { name: "r" } })).toBe("permissionNotGiven");
    expect(grant(store, "", "b", 0)).toBe("invalidAuthMgmt");
    expect(grant(store, "b", "b", 0)).toBe("invalidAuthMgmt");
    expect(grant(store, "b", "c", 0)).toBe("roleNotFound");
    change(store, { authRoleAdd: { name: "r" } });
    expect(grant(store, "b", "\0", 0)).toBe("done");
  });
});

describe("authentication", () => {
  test("is on after a restart, and from a snapshot", () => {
    const store = new StoreFixture();
    expect(change(store, { authEnable: {} })).toBe("rootUserNotExist");
    change(store, { authUserAdd: { name: "root", hashedPassword } });
    expect(change(store, { authEnable: {} })).toBe("rootRoleNotExist");
    change(store, { authUserGrantRole: { user: "root", role: "root" } });
    expect(change(store, { authEnable: {} })).toBe("done");
    const other = new StoreFixture();
    other.replace(store.backend);
    store.restart();
    for (const member of [store, other]) {
      const status = member.apply({ authStatus: {} });
      expect(status.kind === "auth" && decodeAuthStatusResponse(status.response)).toMatchObject({
        enabled: true,
        authRevision: 3,
      });
      expect(member.put("a", "1")).toBe("userEmpty");
    }
  });
});

test("after a snapshot, a user has the permissions of the snapshot", () => {
  const withKey = (key: string): StoreFixture => {
    const store = new StoreFixture();
    change(store, { authRoleAdd: { name: "r" } });
    change(store, { authRoleGrantPermission: { name: "r", perm: { permType: 0, key: bytes(key) } } });
    for (const [user, role] of Object.entries({ root: "root", u: "r" })) {
      change(store, { authUserAdd: { name: user, hashedPassword } });
      change(store, { authUserGrantRole: { user, role } });
    }
    expect(change(store, { authEnable: {} })).toBe("done");
    return store;
  };
  const { backend } = withKey("a");
  const auth = new AuthTable(backend);
  auth.restore(backend);
  const readable = (): string[] =>
    ["a", "b"].filter((key) => auth.refuseRange({ username: "u", authRevision: auth.revision }, key, "") === undefined);
  expect(readable()).toEqual(["a"]);
  auth.restore(withKey("b").backend);
  expect(readable()).toEqual(["b"]);
});
