/** Messages as protobuf's text form, in one line, for people. What is secret is left out. */

import { enumDescriptors, type FieldDescriptor, latin1FromBytes, messageDescriptors } from "@etcd-ts/api";

const secrets: ReadonlySet<string> = new Set(["hashedPassword", "password", "simpleToken"]);

/** `key:"a" lease:7`; `typeName` is the full one. */
export function messageText(typeName: string, message: object): string {
  const parts: string[] = [];
  for (const field of messageDescriptors[typeName] ?? []) {
    const value = fieldValue(field, message as Readonly<Record<string, unknown>>);
    for (const one of Array.isArray(value) ? value : [value]) {
      if (isZero(one) && field.repeated !== true) continue;
      const text = secrets.has(field.property) ? '"<value removed>"' : fieldText(field, one);
      parts.push(`${field.name}:${text}`);
    }
  }
  return parts.join(" ");
}

function fieldValue(field: FieldDescriptor, message: Readonly<Record<string, unknown>>): unknown {
  if (field.oneof === undefined) return message[field.property];
  const chosen = message[field.oneof] as { readonly kind: string; readonly value: unknown } | undefined;
  return chosen?.kind === field.property ? chosen.value : undefined;
}

function isZero(value: unknown): boolean {
  return value === undefined || !value || (value instanceof Uint8Array && value.length === 0);
}

function fieldText({ kind, type = "" }: FieldDescriptor, value: unknown): string {
  if (kind === "message") return `<${messageText(type, value as object)}>`;
  if (kind === "enum") {
    const names = Object.entries(enumDescriptors[type] ?? {});
    return names.find(([, number]) => number === value)?.[0] ?? String(value);
  }
  return value instanceof Uint8Array ? bytesText(value) : kind === "string" ? JSON.stringify(value) : String(value);
}

const utf8 = new TextDecoder("utf-8", { fatal: true });

/** In quotes; what is no text as `\x` and two digits. */
export function bytesText(bytes: Uint8Array): string {
  try {
    return escaped(utf8.decode(bytes));
  } catch {
    return escaped(latin1FromBytes(bytes), /[\p{Cc}\u0080-\u00ff]/gu);
  }
}

function escaped(text: string, unprintable = /\p{Cc}/gu): string {
  const plain = text.replace(/["\\]/g, "\\$&");
  return `"${plain.replace(unprintable, (char) => `\\x${char.charCodeAt(0).toString(16).padStart(2, "0")}`)}"`;
}
