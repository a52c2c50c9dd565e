/** CodeMirror in the page's colours. Custom properties reach into its shadow root; the page's rules do not. */

import { HighlightStyle } from "@codemirror/language";
import type { Extension } from "@codemirror/state";
import { EditorView } from "@codemirror/view";
import { tags } from "@lezer/highlight";

export const highlightStyle: HighlightStyle = HighlightStyle.define([
  { tag: tags.propertyName, fontWeight: "600" },
  { tag: [tags.string, tags.content], color: "var(--string)" },
  { tag: tags.number, color: "var(--number)" },
  { tag: [tags.bool, tags.null, tags.keyword, tags.labelName, tags.typeName], color: "var(--word)" },
  { tag: [tags.comment, tags.punctuation, tags.meta], color: "var(--quiet)" },
]);

const control = {
  border: "1px solid var(--line)",
  borderRadius: "var(--corner)",
  background: "var(--sheet)",
  color: "var(--ink)",
  font: "inherit",
};

export const theme: Extension = EditorView.theme({
  "&": { height: "100%" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { font: "13px / 20px var(--mono)" },
  ".cm-content": { padding: "6px 0", caretColor: "var(--ink)" },
  ".cm-gutters": { borderColor: "var(--line)", background: "var(--sunken)", color: "var(--quiet)" },
  ".cm-specialChar": { color: "var(--then)" },
  ".error-line": { background: "var(--bad-tint)" },
  "&.cm-focused .cm-matchingBracket, .cm-searchMatch": { background: "var(--then-tint)" },
  ".cm-searchMatch-selected": { outline: "1px solid var(--then)" },
  ".cm-panels": { borderColor: "var(--line)", background: "var(--sunken)", color: "var(--ink)" },
  ".cm-panel.cm-search [name=close]": { color: "var(--ink)" },
  // It selects all matches, and this editor has only one selection.
  ".cm-search [name=select]": { display: "none" },
  ".cm-textfield": control,
  ".cm-button": control,
  ".cm-button:active": control,
});
