/** A loss that an action would cause as a side effect. The action is disabled until the user has agreed to that loss. */

import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { Notice } from "./notice.js";

export interface Consent {
  readonly isMissing: boolean;
  readonly toggle: () => void;
}

/** `loss` identifies what would be lost, and is undefined if nothing would. Another loss needs another consent. */
export function useConsent(loss: unknown): Consent {
  const [accepted, setAccepted] = useState<unknown>();
  const isMissing = loss !== undefined && accepted !== loss;
  return { isMissing, toggle: () => setAccepted(isMissing ? loss : undefined) };
}

export interface ConsentBoxProps {
  readonly consent: Consent;
  readonly label: string;
  /** What would be lost. */
  readonly children?: ComponentChildren;
}

export function ConsentBox({ consent, label, children }: ConsentBoxProps): JSX.Element {
  return (
    <Notice kind="past">
      {children}
      <label class="tick consent">
        <input type="checkbox" checked={!consent.isMissing} onChange={consent.toggle} />
        {label}
      </label>
    </Notice>
  );
}
