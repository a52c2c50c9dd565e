/** Messages between the client's form and that of `gen/rpc.ts`, by the tables of the JSON codec. */

import { enumDescriptors, type FieldDescriptor, messageDescriptors } from "@etcd-ts/api";
import { toBytes } from "../../keys.js";
import { enumValueName } from "./enums.js";

/** A message by the names of its fields. */
export type Fields = Readonly<Record<string, unknown>>;

/** What the client's encoders take. Fields that the message does not have are ignored. */
export function toMessage(typeName: string, fields: Fields): object {
  const message: Record<string, unknown> = {};
  for (const field of messageDescriptors[typeName] ?? []) {
    const given = fields[field.name];
    if (given === undefined || given === null) continue;
    const value = field.repeated
      ? (given as readonly unknown[]).map((item) => toValue(field, item))
      : toValue(field, given);
    if (field.oneof === undefined) message[field.property] = value;
    else message[field.oneof] = { kind: field.property, value };
  }
  return message;
}

function toValue(field: FieldDescriptor, value: unknown): unknown {
  switch (field.kind) {
    case "bool":
      return Boolean(value);
    case "string":
      return String(value);
    case "bytes":
      return toBytes(typeof value === "string" ? Buffer.from(value, "base64") : (value as Uint8Array));
    case "uint32":
      return Number(value);
    case "int64":
    case "uint64":
      return field.exact ? BigInt(value as string | number) : Number(value);
    case "enum":
      return typeof value === "string" ? enumNumber(field.type, value) : value;
    case "message":
      return toMessage(field.type ?? "", value as Fields);
  }
}

/** What a user is handed: every field is there, messages that are absent are null. Bytes are views of the response. */
export function fromMessage(typeName: string, message: object): Record<string, unknown> {
  const fields: Record<string, unknown> = {};
  const values = message as Fields;
  for (const field of messageDescriptors[typeName] ?? []) {
    if (field.oneof === undefined) {
      fields[field.name] = fromField(field, values[field.property]);
      continue;
    }
    const oneof = values[field.oneof] as { readonly kind: string; readonly value: unknown } | undefined;
    if (oneof?.kind !== field.property) continue;
    fields[field.name] = fromField(field, oneof.value);
    fields[field.oneof] = field.name;
  }
  return fields;
}

function fromField(field: FieldDescriptor, value: unknown): unknown {
  if (field.repeated) return (value as readonly unknown[]).map((item) => fromValue(field, item));
  return value === undefined ? null : fromValue(field, value);
}

function fromValue(field: FieldDescriptor, value: unknown): unknown {
  switch (field.kind) {
    case "bool":
    case "string":
    case "uint32":
      return value;
    case "bytes":
      return bufferOf(value as Uint8Array);
    case "int64":
    case "uint64":
      return String(value);
    case "enum":
      return enumName(field.type, value as number);
    case "message":
      return fromMessage(field.type ?? "", value as object);
  }
}

function bufferOf({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}

function enumName(type: string | undefined, value: number): string | number {
  const found = Object.entries(enumDescriptors[type ?? ""] ?? {}).find(([, number]) => number === value);
  return found === undefined ? value : enumValueName(found[0]);
}

function enumNumber(type: string | undefined, name: string): number {
  const found = Object.entries(enumDescriptors[type ?? ""] ?? {}).find(([known]) => enumValueName(known) === name);
  if (found === undefined) throw new TypeError(`${JSON.stringify(name)} is no ${type}`);
  return found[1];
}
