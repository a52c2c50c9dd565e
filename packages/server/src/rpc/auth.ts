/** etcdserverpb.Auth. Source: etcd server/etcdserver/api/v3rpc/auth.go, server/etcdserver/v3_server.go. */

import { auth, InternalField, type Method, messageBytes } from "@etcd-ts/api";
import { encodeHeaderResponse, sizeHeaderResponse } from "@etcd-ts/store";
import type { Authentication } from "../auth/authentication.js";
import type { Refused } from "../auth/passwords.js";
import type { MemberHeaders } from "../member/member-headers.js";
import type { Requests } from "../member/requests.js";
import type { Context } from "./context.js";
import { type Handler, type Handlers, unary } from "./method.js";

/** What the service needs of the member. */
export interface AuthMember {
  readonly authentication: Pick<Authentication, "login" | "hashPassword">;
  readonly headers: Pick<MemberHeaders, "parts" | "fields">;
  readonly requests: Pick<Requests, "write">;
}

export function authServices(member: AuthMember): Handlers {
  return new Map([
    proposing(member, auth.authEnable, InternalField.authEnable),
    proposing(member, auth.authDisable, InternalField.authDisable),
    proposing(member, auth.authStatus, InternalField.authStatus),
    proposing(member, auth.userGet, InternalField.authUserGet),
    proposing(member, auth.userList, InternalField.authUserList),
    proposing(member, auth.userDelete, InternalField.authUserDelete),
    proposing(member, auth.userGrantRole, InternalField.authUserGrantRole),
    proposing(member, auth.userRevokeRole, InternalField.authUserRevokeRole),
    proposing(member, auth.roleAdd, InternalField.authRoleAdd),
    proposing(member, auth.roleGet, InternalField.authRoleGet),
    proposing(member, auth.roleList, InternalField.authRoleList),
    proposing(member, auth.roleDelete, InternalField.authRoleDelete),
    proposing(member, auth.roleGrantPermission, InternalField.authRoleGrantPermission),
    proposing(member, auth.roleRevokePermission, InternalField.authRoleRevokePermission),
    unary(auth.authenticate, (context, { name, password }, respond) => {
      respondWith(context, member.authentication.login(name, password, context), ({ token, revision }) => {
        respond({ header: member.headers.fields(revision), token });
      });
    }),
    unary(auth.userAdd, (context, request, _respond, bytes) => {
      const field = InternalField.authUserAdd;
      if (request.options?.noPassword) return propose(member, context, field, bytes);
      respondWith(context, member.authentication.hashPassword(request.name, request.password), (hashed) => {
        propose(member, context, field, messageBytes(auth.userAdd.request, { ...request, ...hashed }));
      });
    }),
    unary(auth.userChangePassword, (context, request, _respond, bytes) => {
      const field = InternalField.authUserChangePassword;
      if (request.password === "") return propose(member, context, field, bytes);
      respondWith(context, member.authentication.hashPassword(request.name, request.password), (hashed) => {
        propose(member, context, field, messageBytes(auth.userChangePassword.request, { ...request, ...hashed }));
      });
    }),
  ]);
}

function proposing<RequestInit, Request extends RequestInit, Response, ResponseInit>(
  member: AuthMember,
  method: Method<Request, RequestInit, Response, ResponseInit>,
  field: InternalField,
): [path: string, handler: Handler] {
  return unary(method, (context, _request, _respond, bytes) => propose(member, context, field, bytes));
}

/** The response is the header, followed by the bytes that apply has encoded. */
function propose(member: AuthMember, context: Context, field: InternalField, bytes: Uint8Array): void {
  const write = { field, bytes, costBytes: 0, refusal: undefined, result: "auth" } as const;
  member.requests.write(context, write, ({ response, revision }) => {
    const header = member.headers.parts;
    context.call.respond(sizeHeaderResponse(header, revision) + response.length, (target, offset) => {
      target.set(response, encodeHeaderResponse(header, revision, target, offset));
    });
  });
}

/** Goes on with what is found out off the loop, unless that is a refusal. */
function respondWith<Found extends object>(
  context: Context,
  finding: Promise<Found | Refused>,
  onFound: (found: Found) => void,
): void {
  finding
    .then((found) => {
      if (isRefused(found)) context.refuse(found.refusal);
      else onFound(found);
    })
    .catch((error: unknown) => context.failed(error));
}

function isRefused(found: object): found is Refused {
  return "refusal" in found;
}
