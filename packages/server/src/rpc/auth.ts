/** etcdserverpb.Auth. Source: etcd server/etcdserver/api/v3rpc/auth.go, server/etcdserver/v3_server.go. */

import { auth, InternalField, type Method, messageBytes } from "@etcd-ts/api";
import type { ByteBudget } from "@etcd-ts/grpc";
import { type AuthTable, encodeHeaderResponse, sizeHeaderResponse } from "@etcd-ts/store";
import type { Authentication, Hashed, Login } from "../auth/authentication.js";
import { GrowthLimit } from "../auth/growth-limit.js";
import { comparedPart, type Refused } from "../auth/passwords.js";
import type { Clock } from "../env.js";
import type { MemberHeaders } from "../member/member-headers.js";
import type { Requests } from "../member/requests.js";
import { keptBytesBudget, keptBytesMax } from "../scheduler/kept-bytes.js";
import type { Context } from "./context.js";
import { type Handler, type Handlers, unary } from "./method.js";

/** What the service needs of the member. */
export interface AuthMember {
  readonly clock: Clock;
  readonly auth: Pick<AuthTable, "revision" | "storedBytes">;
  readonly authentication: Pick<Authentication, "login" | "refusesLoginEarly" | "hashPassword">;
  readonly headers: Pick<MemberHeaders, "parts" | "fields">;
  readonly requests: Pick<Requests, "write">;
}

type Propose = (context: Context, field: InternalField, bytes: Uint8Array) => void;

export function authServices(member: AuthMember): Handlers {
  const waiting = keptBytesBudget(member.clock);
  const growth = new GrowthLimit(member.auth, keptBytesMax(member.clock) / 4);
  const propose: Propose = (context, field, bytes) => {
    const refusal = growth.admit(context, field, bytes.length);
    if (refusal === undefined) write(member, context, field, bytes);
    else context.refuse(refusal);
  };
  return new Map([
    proposing(propose, auth.authEnable, InternalField.authEnable),
    proposing(propose, auth.authDisable, InternalField.authDisable),
    proposing(propose, auth.authStatus, InternalField.authStatus),
    proposing(propose, auth.userGet, InternalField.authUserGet),
    proposing(propose, auth.userList, InternalField.authUserList),
    proposing(propose, auth.userDelete, InternalField.authUserDelete),
    proposing(propose, auth.userGrantRole, InternalField.authUserGrantRole),
    proposing(propose, auth.userRevokeRole, InternalField.authUserRevokeRole),
    proposing(propose, auth.roleAdd, InternalField.authRoleAdd),
    proposing(propose, auth.roleGet, InternalField.authRoleGet),
    proposing(propose, auth.roleList, InternalField.authRoleList),
    proposing(propose, auth.roleDelete, InternalField.authRoleDelete),
    proposing(propose, auth.roleGrantPermission, InternalField.authRoleGrantPermission),
    proposing(propose, auth.roleRevokePermission, InternalField.authRoleRevokePermission),
    unary(auth.authenticate, (context, { name, password }, respond) => {
      if (member.authentication.refusesLoginEarly(context)) return;
      const compared = comparedPart(password);
      const find = (): Promise<Login> => member.authentication.login(name, compared, context);
      // A string takes up to two bytes for each character.
      respondWith(context, { waiting, keptBytes: 2 * name.length, find }, ({ token, revision }) => {
        respond({ header: member.headers.fields(revision), token });
      });
    }),
    unary(auth.userAdd, (context, request, _respond, bytes) => {
      const field = InternalField.authUserAdd;
      if (request.options?.noPassword) return propose(context, field, bytes);
      const find = (): Promise<Hashed | Refused> => member.authentication.hashPassword(request.name, request.password);
      respondWith(context, { waiting, keptBytes: 2 * bytes.length, find }, (hashed) => {
        propose(context, field, messageBytes(auth.userAdd.request, { ...request, ...hashed }));
      });
    }),
    unary(auth.userChangePassword, (context, request, _respond, bytes) => {
      const field = InternalField.authUserChangePassword;
      if (request.password === "") return propose(context, field, bytes);
      const find = (): Promise<Hashed | Refused> => member.authentication.hashPassword(request.name, request.password);
      respondWith(context, { waiting, keptBytes: 2 * bytes.length, find }, (hashed) => {
        propose(context, field, messageBytes(auth.userChangePassword.request, { ...request, ...hashed }));
      });
    }),
  ]);
}

function proposing<RequestInit, Request extends RequestInit, Response, ResponseInit>(
  propose: Propose,
  method: Method<Request, RequestInit, Response, ResponseInit>,
  field: InternalField,
): [path: string, handler: Handler] {
  return unary(method, (context, _request, _respond, bytes) => propose(context, field, bytes));
}

/** The response is the header, followed by the bytes that apply has encoded. */
function write(member: AuthMember, context: Context, field: InternalField, bytes: Uint8Array): void {
  const request = { field, bytes, costBytes: 0, refusal: undefined, result: "auth" } as const;
  member.requests.write(context, request, ({ response, revision }) => {
    const header = member.headers.parts;
    context.call.respond(sizeHeaderResponse(header, revision) + response.length, (target, offset) => {
      target.set(response, encodeHeaderResponse(header, revision, target, offset));
    });
  });
}

interface PasswordWork<Found> {
  readonly waiting: ByteBudget;
  /** What the request keeps in memory until the work has ended, even if its call ends sooner. */
  readonly keptBytes: number;
  find(): Promise<Found | Refused>;
}

/** Goes on with what is found out off the loop, unless that is a refusal. */
function respondWith<Found extends object>(
  context: Context,
  { waiting, keptBytes, find }: PasswordWork<Found>,
  onFound: (found: Found) => void,
): void {
  if (!waiting.take(keptBytes)) return context.refuse("requestTooManyRequests");
  void find()
    .then((found) => {
      if (isRefused(found)) context.refuse(found.refusal);
      else onFound(found);
    })
    .catch((error: unknown) => context.failed(error))
    .finally(() => waiting.release(keptBytes));
}

function isRefused(found: object): found is Refused {
  return "refusal" in found;
}
