/** The names of a release's image. docs/operations/archive.md explains them. */

import { serverVersion } from "@etcd-ts/server/internal";

/** kubeadm's `imageRepository`. Nobody can register this domain (RFC 6761), so a missing image is not pulled from a stranger. */
export const imageRegistry = "etcd-ts.invalid";

/**
 * kubeadm's `imageTag` for a version of etcd-ts. kubeadm reads it as etcd's semantic version, and skips an upgrade to a lower
 * one. It compares the parts between the dots, and a tag with more parts is higher. A final version therefore needs a last
 * part that sorts after that of its pre-releases.
 *
 * Source: kubernetes cmd/kubeadm/app/phases/etcd/local.go and phases/upgrade/staticpods.go.
 */
export function kubeadmTag(version: string): string {
  return `${serverVersion}-ts.${version.includes("-") ? version.replace("-", ".pre.") : `${version}.stable`}`;
}

/** Matches every result of `kubeadmTag`. */
export const kubeadmTags: RegExp = /\d+\.\d+\.\d+-ts(?:\.\d+){3}\.(?:stable|pre(?:\.[\da-zA-Z]+)+)/g;

export function imageNames(version: string): { readonly kubeadm: string; readonly chart: string } {
  return { kubeadm: `${imageRegistry}/etcd:${kubeadmTag(version)}`, chart: `${imageRegistry}/etcd-ts:${version}` };
}
