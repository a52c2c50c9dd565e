/** Recognises a Kubernetes object without loading the decoder. */

import type { ByteText } from "../basics/bytes.js";

export const kubernetesMagic = "k8s\0";

/** An object as YAML; undefined when it cannot be decoded. */
export type KubernetesDecoder = (value: ByteText) => string | undefined;

export function isKubernetes(value: ByteText): boolean {
  return value.startsWith(kubernetesMagic);
}
