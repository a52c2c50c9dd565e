/**
 * CodeMirror, set up to change nothing that the user did not type: it neither indents lines again nor closes brackets,
 * and it keeps each line's ending.
 *
 * It lives in a shadow root. There CodeMirror styles itself with a constructed style sheet; in the document it would add
 * a `<style>` element, which the page's content security policy forbids.
 */

import { history, historyKeymap, insertNewlineKeepIndent, standardKeymap } from "@codemirror/commands";
import { jsonLanguage } from "@codemirror/lang-json";
import { yamlLanguage } from "@codemirror/lang-yaml";
import { bracketMatching, syntaxHighlighting } from "@codemirror/language";
import { search, searchKeymap } from "@codemirror/search";
import { Compartment, EditorState, type Extension } from "@codemirror/state";
import { Decoration, EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { highlightStyle, theme } from "../editing/editor-theme.js";
import { exactText, keepLineEndings, replaceText } from "../editing/line-endings.js";
import type { Syntax } from "../editing/syntax.js";

export interface EditorSettings {
  /** With its line endings as they are stored. */
  readonly text: string;
  readonly syntax: Syntax;
  /** The line with a syntax error, counted from 1. */
  readonly errorLine: number | undefined;
  readonly label: string;
  /** Translations of CodeMirror's own texts. */
  readonly phrases: Readonly<Record<string, string>>;
}

export interface CodeEditor {
  update(settings: EditorSettings): void;
  /** Takes the focus, with the cursor at an offset in which each line ending counts as one character. */
  focusAt(offset: number): void;
  destroy(): void;
}

const languages: Readonly<Record<Syntax, Extension>> = { text: [], json: jsonLanguage, yaml: yamlLanguage };
const errorMark = Decoration.line({ class: "error-line" });

const basics: Extension = [
  lineNumbers(),
  history(),
  search({ top: true }),
  bracketMatching(),
  // CodeMirror reads U+FFFF in the DOM as a line break, and browsers exchange spaces and no-break spaces.
  highlightSpecialChars({ addSpecialChars: /[\u00a0\uffff]/ }),
  syntaxHighlighting(highlightStyle),
  theme,
  EditorView.lineWrapping,
  EditorState.tabSize.of(2),
  // The standard binding of Enter also removes the spaces around the cursor.
  keymap.of([
    { key: "Enter", run: insertNewlineKeepIndent, shift: insertNewlineKeepIndent },
    ...standardKeymap,
    ...historyKeymap,
    ...searchKeymap,
  ]),
];

export function createEditor(host: HTMLElement, first: EditorSettings, onChange: (text: string) => void): CodeEditor {
  const configured = new Compartment();
  let { text } = first;
  const listener = EditorView.updateListener.of(({ docChanged, state }) => {
    if (!docChanged) return;
    const before = text;
    text = exactText(state);
    if (text !== before) onChange(text);
  });
  const root = host.attachShadow({ mode: "open" });
  const extensions = [basics, keepLineEndings(text), listener, configured.of(configuration(first))];
  const view = new EditorView({ doc: text, extensions, root, parent: root });
  return {
    update: (settings) => {
      if (settings.text !== text) {
        text = settings.text;
        view.dispatch(replaceText(view.state, text));
      }
      view.dispatch({ effects: configured.reconfigure(configuration(settings)) });
    },
    focusAt: (offset) => {
      view.dispatch({ selection: { anchor: Math.min(offset, view.state.doc.length) }, scrollIntoView: true });
      view.focus();
    },
    destroy: () => view.destroy(),
  };
}

function configuration({ syntax, errorLine, label, phrases }: EditorSettings): Extension {
  return [
    languages[syntax],
    EditorState.phrases.of(phrases),
    EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
    EditorView.decorations.compute(["doc"], ({ doc }) =>
      Decoration.set(errorLine === undefined ? [] : errorMark.range(doc.line(Math.min(errorLine, doc.lines)).from)),
    ),
  ];
}
