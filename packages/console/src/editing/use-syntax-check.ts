import { useEffect, useState } from "preact/hooks";
import { findProblem, type Syntax, type SyntaxProblem, yamlCheckedMax } from "./syntax.js";

export type SyntaxCheck =
  /** `unchecked`: the text is too long, or the parser could not be loaded. */
  { readonly kind: "none" | "valid" | "unchecked" } | { readonly kind: "invalid"; readonly problem: SyntaxProblem };

const typingPauseMs = 250;

/** The result for the text as it was at the last pause in typing. `text` is undefined for a binary value. */
export function useSyntaxCheck(text: string | undefined, syntax: Syntax): SyntaxCheck {
  const [last, setLast] = useState<{ readonly syntax: Syntax; readonly check: SyntaxCheck }>();
  const isChecked = text !== undefined && text.trim() !== "" && syntax !== "text";
  useEffect(() => {
    if (!isChecked) return undefined;
    let isCurrent = true;
    const timer = setTimeout(async () => {
      const check = await checkSyntax(text, syntax);
      if (isCurrent) setLast({ syntax, check });
    }, typingPauseMs);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [text, syntax]);
  return isChecked && last?.syntax === syntax ? last.check : { kind: "none" };
}

async function checkSyntax(text: string, syntax: Syntax): Promise<SyntaxCheck> {
  if (syntax === "yaml" && text.length > yamlCheckedMax) return { kind: "unchecked" };
  return findProblem(text, syntax).then(
    (problem): SyntaxCheck => (problem === undefined ? { kind: "valid" } : { kind: "invalid", problem }),
    (): SyntaxCheck => ({ kind: "unchecked" }),
  );
}
