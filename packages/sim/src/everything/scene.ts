/** What an incident is given to act on. */

import { type EtcdClient, isEtcdError } from "@etcd-ts/client";
import type { Caller } from "../client.js";
import type { SimRandom } from "../random.js";
import type { Operator } from "./operator.js";
import type { Recipes } from "./recipes.js";
import type { Site } from "./site.js";
import type { VolumeCopy } from "./volume-incidents.js";

export interface Scene {
  readonly site: Site;
  readonly random: SimRandom;
  readonly operator: Operator;
  readonly recipes: Recipes;
  /** Both call as root. */
  readonly caller: Caller;
  readonly client: EtcdClient;
  readonly copies: readonly VolumeCopy[];
  /**
   * Ends all other faults until the incident is over, and waits until the cluster is whole. False if the incident is not
   * covered any more. An incident that has called this ends when the cluster is whole again.
   */
  calm(): Promise<boolean>;
  /** Ends all other faults until the incident is over, and does not wait. */
  suspend(): void;
  /** Lets other faults begin again, although the incident goes on. */
  resume(): void;
}

export type Incident = (scene: Scene) => Promise<unknown>;

export function unlessEtcdError(error: unknown): void {
  if (!isEtcdError(error)) throw error;
}
