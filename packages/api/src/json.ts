/**
 * Protobuf's JSON, writing side, driven by the generated descriptors: what the command line prints. The gateway writes
 * the same from encoded messages: see json-stream.ts.
 *
 * Names are those of the .proto files; absent fields are left out, 64-bit numbers are strings, bytes are base64, enums
 * are names.
 *
 * Source: protobuf.dev/programming-guides/json.
 */

import { encodeBase64 } from "./base64.js";
import type { FieldDescriptor, MessageDescriptor } from "./descriptor.js";
import { enumDescriptors, messageDescriptors } from "./gen/descriptors.js";

/**
 * How to write. `protojson` is the gateway's. `go` is what Go's encoding/json makes of etcd's generated structs, as
 * printed by `etcdctl -w json` and sent between members: 64-bit numbers and enums as bare digits, a oneof's member
 * within an object named after the oneof.
 */
export type JsonStyle = "protojson" | "go";

/** What of a codec the JSON functions use. */
export interface JsonCodec<M> {
  readonly typeName: string;
  readonly decode: (bytes: Uint8Array) => M;
}

/** Takes JSON text piece by piece. */
export interface JsonSink {
  text(text: string): void;
  /** Takes bytes that stand in the text as standard base64. */
  base64(bytes: Uint8Array): void;
}

/** The message's JSON text, without white space. */
export function toJson<M extends object>(codec: JsonCodec<M>, message: M, style: JsonStyle = "protojson"): string {
  let json = "";
  const text = (piece: string): void => {
    json += piece;
  };
  writeJson(codec, message, style, { text, base64: (bytes) => text(encodeBase64(bytes)) });
  return json;
}

/** Gives the text of `toJson` to `sink`, so that a large message needs no string of its size. */
export function writeJson<M extends object>(codec: JsonCodec<M>, message: M, style: JsonStyle, sink: JsonSink): void {
  writeMessage(descriptorOf(codec.typeName), message as Fields, style, sink);
}

/** A message by property name. */
type Fields = Readonly<Record<string, unknown>>;

function descriptorOf(typeName: string): MessageDescriptor {
  const descriptor = messageDescriptors[typeName];
  if (descriptor === undefined) throw new Error(`no message named ${typeName}`);
  return descriptor;
}

function writeMessage(descriptor: MessageDescriptor, message: Fields, style: JsonStyle, sink: JsonSink): void {
  let isFirst = true;
  for (const field of descriptor) {
    const value = fieldValue(field, message);
    if (isAbsent(field, value)) continue;
    const wrapper = style === "go" ? field.oneof : undefined;
    sink.text(isFirst ? '{"' : ',"');
    isFirst = false;
    if (wrapper !== undefined) sink.text(`${goName(wrapper)}":{"`);
    sink.text(field.name);
    sink.text('":');
    if (field.repeated) writeList(field, value as readonly unknown[], style, sink);
    else writeValue(field, value, style, sink);
    if (wrapper !== undefined) sink.text("}");
  }
  sink.text(isFirst ? "{}" : "}");
}

/** The list is not empty. */
function writeList(field: FieldDescriptor, items: readonly unknown[], style: JsonStyle, sink: JsonSink): void {
  for (let i = 0; i < items.length; i++) {
    sink.text(i === 0 ? "[" : ",");
    writeValue(field, items[i], style, sink);
  }
  sink.text("]");
}

function fieldValue(field: FieldDescriptor, message: Fields): unknown {
  if (field.oneof === undefined) return message[field.property];
  const oneof = message[field.oneof] as { readonly kind: string; readonly value: unknown } | undefined;
  return oneof?.kind === field.property ? oneof.value : undefined;
}

function isAbsent(field: FieldDescriptor, value: unknown): boolean {
  if (value === undefined) return true;
  if (field.repeated) return (value as readonly unknown[]).length === 0;
  if (field.presence) return false;
  if (field.kind === "bytes") return (value as Uint8Array).length === 0;
  return value === "" || value === false || value === 0 || value === 0n;
}

function writeValue(field: FieldDescriptor, value: unknown, style: JsonStyle, sink: JsonSink): void {
  const { kind, type = "" } = field;
  if (kind === "message") writeMessage(descriptorOf(type), value as Fields, style, sink);
  else if (kind !== "bytes") sink.text(scalarText(kind, type, value, style));
  else {
    sink.text('"');
    sink.base64(value as Uint8Array);
    sink.text('"');
  }
}

type ScalarKind = Exclude<FieldDescriptor["kind"], "bytes" | "message">;

function scalarText(kind: ScalarKind, type: string, value: unknown, style: JsonStyle): string {
  switch (kind) {
    case "bool":
    case "uint32":
      return String(value);
    case "string":
      return style === "go" ? goString(value as string) : JSON.stringify(value);
    case "int64":
    case "uint64":
      return style === "go" ? String(value) : `"${String(value)}"`;
    case "enum": {
      const name = style === "go" ? undefined : enumName(type, value as number);
      return name === undefined ? String(value) : `"${name}"`;
    }
  }
}

function enumName(type: string, value: number): string | undefined {
  const numbers = enumDescriptors[type] ?? {};
  return Object.keys(numbers).find((name) => numbers[name] === value);
}

function goName(property: string): string {
  return property.charAt(0).toUpperCase() + property.slice(1);
}

/** Go's encoding/json also escapes what could end a script element. */
function goString(text: string): string {
  return JSON.stringify(text).replace(
    /[<>&\u2028\u2029]/g,
    (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`,
  );
}
