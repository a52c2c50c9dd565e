/**
 * Objects of Kubernetes, which writes them to etcd in protobuf: an envelope that names the kind, and the object in it.
 * They are shown as kubectl does, but for the data of secrets, which are decoded. Source:
 * kubernetes.io/docs/reference/using-api/api-concepts (Protobuf encoding), k8s.io/apimachinery pkg/runtime/generated.proto.
 */

import { type ByteText, decodeText } from "../basics/bytes.js";
import { kubernetesMagic } from "./kubernetes-envelope.js";
import { messageOfKind, type Schema, type SchemaField, schemaOf } from "./kubernetes-schema.js";
import { bytesIn, type Field, numberIn, readFields } from "./protobuf.js";
import { type Tree, yamlOf } from "./yaml-text.js";

/** Of kinds that are not in the table: all objects begin with them. */
const usual: Schema = new Map(
  (["metadata", "spec", "status"] as const).map((name, index) => [
    index + 1,
    { name, isUnsetWhenZero: false, shape: "one", type: index === 0 ? "ObjectMeta" : "unknown" },
  ]),
);

/** As YAML. Undefined when the bytes are not what they seem. */
export function kubernetesText(value: ByteText): string | undefined {
  const object = kubernetesObject(value);
  return object === undefined ? undefined : yamlOf(object);
}

export function kubernetesObject(value: ByteText): ReadonlyMap<string, Tree> | undefined {
  const envelope = readFields(value.slice(kubernetesMagic.length));
  const typeMeta = readFields(bytesIn(envelope ?? [], 1));
  const object = readFields(bytesIn(envelope ?? [], 2));
  if (envelope === undefined || typeMeta === undefined || object === undefined) return undefined;
  const [apiVersion, kind] = [bytesIn(typeMeta, 1), bytesIn(typeMeta, 2)];
  const message = messageOfKind(apiVersion, kind);
  const fields = messageTree(object, message === undefined ? usual : schemaOf(message));
  return new Map<string, Tree>([["apiVersion", apiVersion], ["kind", kind], ...fields]);
}

/** Fields that the schema does not have go by their number. */
function messageTree(fields: readonly Field[], schema: Schema): ReadonlyMap<string, Tree> {
  const tree = new Map<string, Tree>();
  for (const number of new Set(fields.map((field) => field.number))) {
    const values = fields.filter((field) => field.number === number).map(({ value }) => value);
    const [value = ""] = values;
    const known = schema.get(number);
    if (known === undefined) {
      tree.set(String(number), values.length === 1 ? guess(value) : values.map(guess));
    } else if (known.name === "") {
      for (const [name, inner] of messageTree(fieldsOf(value), schemaOf(known.type))) tree.set(name, inner);
    } else if (!isHidden(known, value)) tree.set(known.name, shapedTree(values, known));
  }
  return tree;
}

/** Who manages which field fills pages; kubectl leaves it out, too. */
function isHidden({ name, isUnsetWhenZero }: SchemaField, value: Field["value"]): boolean {
  return name === "managedFields" || (isUnsetWhenZero && (value === "" || value === 0n));
}

function shapedTree(values: readonly Field["value"][], { shape, type }: SchemaField): Tree {
  if (shape === "list") return values.map((value) => valueTree(value, type));
  if (shape === "one") return valueTree(values.at(-1) ?? "", type);
  return new Map(
    values.map((value) => {
      const entry = fieldsOf(value);
      return [textOf(bytesIn(entry, 1)), valueTree(bytesIn(entry, 2), type)];
    }),
  );
}

function valueTree(value: Field["value"], type: string): Tree {
  if (type.startsWith("*")) {
    const items = fieldsOf(value).filter(({ number }) => number === 1);
    return items.map((item) => valueTree(item.value, type.slice(1)));
  }
  switch (type) {
    case "":
    case "&":
      return typeof value === "bigint" ? value : textOrBinary(value);
    case "#":
    case "?":
      if (typeof value === "string") return textOrBinary(value);
      return type === "?" ? value !== 0n : BigInt.asIntN(64, value);
    case "unknown":
      return guess(value);
    case "Time":
      return timeOf(fieldsOf(value), 0);
    case "MicroTime":
      return timeOf(fieldsOf(value), 6);
    case "Quantity":
      return textOf(bytesIn(fieldsOf(value), 1));
    case "IntOrString": {
      const fields = fieldsOf(value);
      return numberIn(fields, 1) === 0n ? numberIn(fields, 2) : textOf(bytesIn(fields, 3));
    }
    case "Json":
      return textOf(bytesIn(fieldsOf(value), 1));
    default:
      return messageTree(fieldsOf(value), schemaOf(type));
  }
}

/** What bytes hold cannot be told for certain: a short text may be a message as well. */
function guess(value: Field["value"]): Tree {
  if (typeof value === "bigint") return BigInt.asIntN(64, value);
  const text = textOrBinary(value);
  const fields = typeof text === "string" ? undefined : readFields(value);
  return fields === undefined ? text : messageTree(fields, new Map());
}

function fieldsOf(value: Field["value"]): readonly Field[] {
  return typeof value === "string" ? (readFields(value) ?? []) : [];
}

function textOf(bytes: ByteText): string {
  return decodeText(bytes) ?? bytes;
}

function textOrBinary(bytes: ByteText): Tree {
  const text = decodeText(bytes);
  return text === undefined || /[^\P{Cc}\t\n\r]/u.test(text) ? { base64: btoa(bytes) } : text;
}

/** As Go writes it in UTC; null for a time that was not set. */
function timeOf(fields: readonly Field[], digits: 0 | 6): Tree {
  if (fields.length === 0) return null;
  const seconds = new Date(Number(numberIn(fields, 1)) * 1000).toISOString().slice(0, -5);
  const fraction = String(numberIn(fields, 2)).padStart(9, "0").slice(0, digits);
  return `${seconds}${digits === 0 ? "" : `.${fraction}`}Z`;
}
