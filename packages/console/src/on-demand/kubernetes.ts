/** The decoder of Kubernetes objects, with its table of their fields. */

export { kubernetesText } from "../values/kubernetes.js";
