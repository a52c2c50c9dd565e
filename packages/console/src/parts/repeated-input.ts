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
  addEventListener("click", (event) => event.detail > 1 && isDecision(event) && ignore(event), { capture: true });
  addEventListener(
    "keydown",
    (event) => {
      const submits = isDecision(event) || event.target instanceof HTMLInputElement;
      if (event.repeat && event.key === "Enter" && submits) ignore(event);
    },
    { capture: true },
  );
}
