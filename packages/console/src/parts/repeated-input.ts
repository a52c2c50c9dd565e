/**
 * A double click or a held key is one decision. Its first part often puts another button under the pointer or the focus,
 * as when "Review change" becomes "Write", and the repetition must not press that one.
 */

const decisions = "[type=submit], .primary, .danger, .consent, .editor .button, .dialog .button";

export function ignoreRepeatedInput(): void {
  const ignore = (event: Event): void => {
    event.preventDefault();
    event.stopPropagation();
  };
  const isDecision = ({ target }: Event): boolean => target instanceof Element && target.closest(decisions) !== null;
  // An outcome that the first click has produced keeps the focus, whatever has been scrolled under the pointer.
  const leavesOutcome = ({ target }: Event): boolean =>
    document.activeElement?.matches(".outcome") === true && !document.activeElement.contains(target as Node);
  const onMouse = (event: MouseEvent): void => {
    if (event.detail > 1 && (isDecision(event) || leavesOutcome(event))) ignore(event);
  };
  for (const type of ["mousedown", "click"] as const) addEventListener(type, onMouse, { capture: true });
  addEventListener(
    "keydown",
    (event) => {
      const submits = isDecision(event) || event.target instanceof HTMLInputElement;
      if (event.repeat && event.key === "Enter" && submits) ignore(event);
    },
    { capture: true },
  );
}
