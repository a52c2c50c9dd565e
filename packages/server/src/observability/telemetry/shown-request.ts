/**
 * Requests as they may be shown in logs: which keys, never what is in them, and no secrets. Names are those of the
 * .proto files; instead of a value stands its size, as etcd's log has it.
 *
 * Source: etcd api/etcdserverpb/raft_internal_stringer.go.
 */

import { decodeUtf8, encodeBase64, enumDescriptors, type FieldDescriptor, messageDescriptors } from "@etcd-ts/api";
import type { TxnRequest } from "@etcd-ts/api/etcdserverpb";
import { shortened } from "@etcd-ts/cli";
import type { Budget, Task } from "@etcd-ts/store";

export type Shown = { readonly [name: string]: ShownValue };
export type ShownValue = string | number | boolean | Shown | readonly ShownValue[];

/** Fields with these names are never shown. */
const secretNames: ReadonlySet<string> = new Set(["password", "hashedPassword", "simple_token", "token"]);
/** Only this many bytes of a key are shown, because a key may have megabytes. */
const keyBytesMax = 1024;
/** Operations of a transaction, and the like. */
const itemsMax = 128;
/** Limits the items in all lists of a summary to what a flat transaction may have. Nested transactions can hold 100 000. */
const summaryItemsMax = 3 * itemsMax;

/** Showing one operation costs this many of the store's units of work. */
const itemUnits = 3;

/** How many items of lists may still be shown. */
interface Room {
  items: number;
}

/** What a message says, without its values. `typeName` e.g. `etcdserverpb.PutRequest`. */
export function shownMessage(typeName: string, message: object): Shown {
  return shownWithin({ items: Number.POSITIVE_INFINITY }, typeName, message);
}

/** The same for a reader that only needs to recognise a request: a very large one is truncated. */
export function shownSummary(typeName: string, message: object): Shown {
  return shownWithin({ items: summaryItemsMax }, typeName, message);
}

/** The JSON of `shownMessage` for a transaction, in slices. */
export function* txnJsonTask(txn: TxnRequest, budget: Budget): Task<string> {
  const fields: string[] = [];
  for (const name of ["compare", "success", "failure"] as const) {
    const type = name === "compare" ? "etcdserverpb.Compare" : "etcdserverpb.RequestOp";
    const items: string[] = [];
    for (const item of txn[name].slice(0, itemsMax)) {
      if (budget.spent) yield;
      const nested = "request" in item && item.request?.kind === "requestTxn" ? item.request.value : undefined;
      const json = nested
        ? `{"request_txn":${yield* txnJsonTask(nested, budget)}}`
        : JSON.stringify(shownMessage(type, item));
      items.push(json);
      budget.left -= itemUnits;
      budget.spendOnBytes(json.length);
    }
    if (txn[name].length > itemsMax) items.push(`"and ${txn[name].length - itemsMax} more"`);
    if (items.length > 0) fields.push(`"${name}":[${items.join(",")}]`);
  }
  return `{${fields.join(",")}}`;
}

function shownWithin(room: Room, typeName: string, message: object): Shown {
  const shown: Record<string, ShownValue> = {};
  for (const field of messageDescriptors[typeName] ?? []) {
    const value = fieldValue(field, message as Readonly<Record<string, unknown>>);
    if (isAbsent(value) || secretNames.has(field.name)) continue;
    if (field.kind === "bytes" && field.name === "value") shown["value_size"] = (value as Uint8Array).length;
    else if (field.repeated === true) shown[field.name] = shownItems(room, field, value as readonly unknown[]);
    else shown[field.name] = shownField(room, field, value);
  }
  return shown;
}

function shownItems(room: Room, field: FieldDescriptor, items: readonly unknown[]): readonly ShownValue[] {
  const shown: ShownValue[] = [];
  for (const item of items) {
    if (shown.length === itemsMax || room.items === 0) return [...shown, `and ${items.length - shown.length} more`];
    room.items--;
    shown.push(shownField(room, field, item));
  }
  return shown;
}

function fieldValue(field: FieldDescriptor, message: Readonly<Record<string, unknown>>): unknown {
  if (field.oneof === undefined) return message[field.property];
  const oneof = message[field.oneof] as { readonly kind: string; readonly value: unknown } | undefined;
  return oneof?.kind === field.property ? oneof.value : undefined;
}

function isAbsent(value: unknown): boolean {
  if (value === undefined || value === "" || value === false || value === 0 || value === 0n) return true;
  return (value instanceof Uint8Array || Array.isArray(value)) && value.length === 0;
}

function shownField(room: Room, { kind, type = "" }: FieldDescriptor, value: unknown): ShownValue {
  switch (kind) {
    case "message":
      return shownWithin(room, type, value as object);
    case "bytes":
      return keyText(value as Uint8Array);
    case "string":
      return shortened(value as string);
    case "enum":
      return Object.entries(enumDescriptors[type] ?? {}).find(([, number]) => number === value)?.[0] ?? String(value);
    default:
      return typeof value === "bigint" ? String(value) : (value as string | number | boolean);
  }
}

/** A key as text, or as `base64:` and base64 if it is not text. A long key is truncated, and its length is given. */
export function keyText(bytes: Uint8Array, start = 0, end: number = bytes.length): string {
  const shownEnd = Math.min(end, start + keyBytesMax);
  const text = decodeUtf8(bytes, start, shownEnd) ?? `base64:${encodeBase64(bytes.subarray(start, shownEnd))}`;
  return shownEnd === end ? text : `${text}… (${end - start} bytes)`;
}

/** In one line, as protobuf's text form has it: `key:"a" value_size:3`. */
export function shownText(shown: Shown): string {
  return Object.entries(shown)
    .flatMap(([name, value]) => (isList(value) ? value : [value]).map((item) => `${name}:${itemText(item)}`))
    .join(" ");
}

function itemText(value: ShownValue): string {
  return typeof value === "object" && !isList(value) ? `{${shownText(value)}}` : JSON.stringify(value);
}

function isList(value: ShownValue): value is readonly ShownValue[] {
  return Array.isArray(value);
}
