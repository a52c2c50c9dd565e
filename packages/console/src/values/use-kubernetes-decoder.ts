import { useEffect, useState } from "preact/hooks";
import type { ByteText } from "../basics/bytes.js";
import { isKubernetes, type KubernetesDecoder } from "./kubernetes-envelope.js";

let loaded: { readonly kubernetesText: KubernetesDecoder } | undefined;

const decodesNothing: KubernetesDecoder = () => undefined;

/** Loads the decoder if one of the values needs it. Until then, and if that fails, an object is shown as bytes. */
export function useKubernetesDecoder(...values: readonly ByteText[]): KubernetesDecoder {
  const [module, setModule] = useState(loaded);
  const isNeeded = values.some(isKubernetes);
  useEffect(() => {
    if (!isNeeded) return;
    import("../on-demand/kubernetes.js").then(
      (result) => {
        loaded = result;
        setModule(result);
      },
      () => setModule(undefined),
    );
  }, [isNeeded]);
  return module?.kubernetesText ?? decodesNothing;
}
