/** The programs of a machine, and the images that kubeadm would pull. They are made from conda-forge's and Go's builds. */

import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, statSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { installControlPlane, kubernetesVersion } from "../../clients/kubernetes.js";
import { foreignPrograms, repository } from "../../repository.js";
import { buildImage } from "../node/image.js";
import { prepareKubelet } from "../node/node.js";

/** A new cluster has this version, so that it can be upgraded to that of kubeadm and the kubelet. */
export const firstVersion = "1.34.0";
/** kubeadm's defaults. */
export const pauseImage = "registry.k8s.io/pause:3.10.1";
export const goImage = "registry.k8s.io/etcd:3.6.5-0";

/** The programs of a containerd that can pin images. */
export const containerdPrograms: string = join(foreignPrograms, "containerd-1.7");

const components = ["kube-apiserver", "kube-controller-manager", "kube-scheduler"];
const directory = join(foreignPrograms, "kubeadm-images");

export function componentImage(component: string, version: string): string {
  return `registry.k8s.io/${component}:v${version}`;
}

export function controlPlaneImages(version: string): readonly string[] {
  return components.map((component) => componentImage(component, version));
}

export function archiveOf(image: string): string {
  return join(directory, `${basename(image).replace(":", "-")}.tar`);
}

/** Writes into tests/interop/bin what is not there yet. */
export async function prepareImages(): Promise<void> {
  execFileSync("sh", [join(repository, "tests/interop/build.sh"), "3.6", "containerd-1.7"], { stdio: "inherit" });
  await prepareKubelet();
  mkdirSync(directory, { recursive: true });
  for (const version of [firstVersion, kubernetesVersion]) {
    const programs = await installControlPlane(version);
    for (const name of components) buildWith(componentImage(name, version), { [name]: join(programs, name) });
  }
  buildWith(goImage, { etcd: join(foreignPrograms, "etcd-3.6") });
  if (existsSync(archiveOf(pauseImage))) return;
  // kubeadm's check before an upgrade runs this image with the argument -v. Without an entry point, that is the command.
  const pause = 'FROM base\nRUN ln -s sh /usr/bin/-v\nCMD ["sleep", "infinity"]';
  buildImage(archiveOf(pauseImage), pauseImage, pause, directory);
}

/** `programs` has the path of each program by its name in the image. */
function buildWith(image: string, programs: Readonly<Record<string, string>>): void {
  const builtAtMs = statSync(archiveOf(image), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  if (Object.values(programs).every((path) => statSync(path).mtimeMs < builtAtMs)) return;
  const copies = Object.entries(programs).map(
    ([name, path]) => `COPY ${relative(foreignPrograms, path)} /usr/local/bin/${name}`,
  );
  buildImage(archiveOf(image), image, ["FROM base", ...copies].join("\n"), foreignPrograms);
}
