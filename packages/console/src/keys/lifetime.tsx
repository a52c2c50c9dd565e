/** Chooses how long a key is to live: etcd ends keys by the lease that they hang on. */

import type { JSX } from "preact";
import { formatId } from "../basics/format.js";
import { useWords } from "../context.js";
import { ttlSecondsMax } from "../gateway/api.js";
import type { Lifetime } from "./draft.js";

export interface LifetimeChoiceProps {
  readonly lifetime: Lifetime;
  /** The leases that the key may keep or get back. */
  readonly leases: readonly string[];
  readonly onChange: (lifetime: Lifetime) => void;
}

const secondsFirst = "60";

export function LifetimeChoice({ lifetime, leases, onChange }: LifetimeChoiceProps): JSX.Element {
  const words = useWords();
  const radio = (isChosen: boolean, chosen: Lifetime, label: string): JSX.Element => (
    <label key={label} class="tick">
      <input type="radio" name="lifetime" checked={isChosen} onChange={() => onChange(chosen)} />
      {label}
    </label>
  );
  return (
    <fieldset class="lifetime">
      <legend>{words.lifetime}</legend>
      {radio(lifetime.kind === "forever", { kind: "forever" }, words.untilDeleted)}
      {leases.map((id) =>
        radio(
          lifetime.kind === "lease" && lifetime.id === id,
          { kind: "lease", id },
          words.asLongAsLease(formatId(id)),
        ),
      )}
      {radio(lifetime.kind === "seconds", { kind: "seconds", seconds: secondsFirst }, words.endsAfter)}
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
