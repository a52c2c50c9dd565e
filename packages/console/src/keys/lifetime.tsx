/** Chooses how long a key is to live: etcd ends keys by the lease that they hang on. */

import type { JSX } from "preact";
import { formatId } from "../basics/format.js";
import { useWords } from "../context.js";
import { ttlSecondsMax } from "../gateway/api.js";
import type { Lifetime } from "./draft.js";

export interface LifetimeChoiceProps {
  readonly lifetime: Lifetime;
  /** The lease that the key may keep; "0" = none. */
  readonly lease: string;
  readonly onChange: (lifetime: Lifetime) => void;
}

const secondsFirst = "60";

export function LifetimeChoice({ lifetime, lease, onChange }: LifetimeChoiceProps): JSX.Element {
  const words = useWords();
  const radio = (kind: Lifetime["kind"], chosen: Lifetime, label: string): JSX.Element => (
    <label class="tick">
      <input type="radio" name="lifetime" checked={lifetime.kind === kind} onChange={() => onChange(chosen)} />
      {label}
    </label>
  );
  return (
    <fieldset class="lifetime">
      <legend>{words.lifetime}</legend>
      {radio("forever", { kind: "forever" }, words.untilDeleted)}
      {lease !== "0" && radio("lease", { kind: "lease", id: lease }, words.asLongAsLease(formatId(lease)))}
      {radio("seconds", { kind: "seconds", seconds: secondsFirst }, words.endsAfter)}
      {lifetime.kind === "seconds" && (
        <label class="seconds">
          <input
            type="number"
            min={1}
            max={ttlSecondsMax}
            required
            value={lifetime.seconds}
            aria-label={words.seconds}
            onInput={({ currentTarget }) => onChange({ kind: "seconds", seconds: currentTarget.value })}
          />
          {words.seconds}
        </label>
      )}
    </fieldset>
  );
}
