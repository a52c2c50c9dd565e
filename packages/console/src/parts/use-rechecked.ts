/** What a dialog says that a step destroys, for data that no transaction can compare. */

import { useState } from "preact/hooks";
import { useWords } from "../context.js";
import { notDone } from "../gateway/write-error.js";

/**
 * Returns what to show, and a function to call with what has been read again on confirmation. If the two differ, it shows
 * the new value and throws, so that the user has to confirm again. `first` is shown until then.
 */
export function useRechecked<Value>(first: Value): readonly [shown: Value, recheck: (now: Value) => void] {
  const words = useWords();
  const [latest, setLatest] = useState<{ readonly value: Value }>();
  const shown = latest === undefined ? first : latest.value;
  const recheck = (now: Value): void => {
    if (JSON.stringify(now) === JSON.stringify(shown)) return;
    setLatest({ value: now });
    throw notDone(words.changedSinceShown);
  };
  return [shown, recheck];
}
