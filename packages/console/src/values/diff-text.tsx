/** One line of a diff, with the changed part highlighted and invisible characters spelled out. */

import type { ComponentChildren, JSX } from "preact";
import { spelledOut } from "./spelled-out.js";
import { commonEnds } from "./value-diff.js";

export interface DiffTextProps {
  readonly text: string;
  /** The line on the other side; undefined when there is none. */
  readonly other: string | undefined;
}

/** Characters kept on each side of the change in a long line, so that the change is in view. */
const contextMax = 200;
/** Characters of a change that are shown; a browser takes seconds to lay out a megabyte. */
const changeMax = 20_000;

export function DiffText({ text, other }: DiffTextProps): JSX.Element {
  if (other === undefined) return <>{shown(shortened(text, changeMax))}</>;
  if (other === text) return <>{shown(shortened(text, 10 * contextMax))}</>;
  let { prefix, suffix } = commonEnds(text, other);
  // A surrogate pair stays whole.
  if (/[\ud800-\udbff]/.test(text[prefix - 1] ?? "")) prefix--;
  if (/[\udc00-\udfff]/.test(text[text.length - suffix] ?? "")) suffix--;
  const end = text.length - suffix;
  return (
    <>
      {prefix > contextMax && "…"}
      {shown(text.slice(Math.max(0, prefix - contextMax), prefix))}
      {end > prefix && <mark>{shown(shortened(text.slice(prefix, end), changeMax))}</mark>}
      {shown(text.slice(end, end + contextMax))}
      {suffix > contextMax && "…"}
    </>
  );
}

function shortened(text: string, lengthMax: number): string {
  return text.length > lengthMax ? `${text.slice(0, lengthMax / 2)} […] ${text.slice(-lengthMax / 2)}` : text;
}

function shown(text: string): ComponentChildren {
  return spelledOut(text, { keepsTabs: true });
}
