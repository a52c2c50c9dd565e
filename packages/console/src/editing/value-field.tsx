/** The field in which a value is edited: CodeMirror, or a text area if that cannot be loaded. */

import { withLineFeeds } from "@etcd-ts/ctl/transfer";
import type { JSX, RefObject } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { useWords } from "../context.js";
import type { CodeEditor, createEditor, EditorSettings } from "../on-demand/code-editor.js";
import { compactJson, formatJson, isJson } from "../values/json-text.js";
import { editedText } from "../values/text-edit.js";
import type { Words } from "../words.js";
import { type Syntax, type SyntaxProblem, syntaxes } from "./syntax.js";
import type { SyntaxCheck } from "./use-syntax-check.js";

export interface ValueFieldProps {
  /** The text has its line endings as they are stored. */
  readonly text: string;
  readonly syntax: Syntax;
  readonly check: SyntaxCheck;
  /** It stays mounted during the review, so that the cursor and the undo history are kept. */
  readonly isHidden: boolean;
  readonly takesFocus: boolean;
  readonly onChange: (text: string) => void;
  readonly onSyntax: (syntax: Syntax) => void;
}

export function ValueField(props: ValueFieldProps): JSX.Element {
  const { text, syntax, check, isHidden, takesFocus, onChange, onSyntax } = props;
  const words = useWords();
  const module = useEditorModule();
  const editor = useRef<CodeEditor>(null);
  const errorLine = check.kind === "invalid" ? check.problem.line : undefined;
  const settings = { text, syntax, errorLine, label: words.value, phrases: words.editorPhrases };
  useLayoutEffect(() => {
    // The editor loads late, and the user may be typing in another field by then.
    const isFocusFree = document.activeElement?.closest("input, textarea, select, form, dialog") === null;
    if (takesFocus && isFocusFree) editor.current?.focusAt(text.startsWith("\ufeff") ? 1 : 0);
  }, [module]);
  return (
    <div class="field value-field" hidden={isHidden}>
      <div class="field-head">
        <span class="field-name">{words.value}</span>
        {syntax === "json" && check.kind === "valid" && <Reformat text={text} onChange={onChange} />}
        <fieldset class="choices" aria-label={words.syntax}>
          {syntaxes.map((each) => (
            <button type="button" key={each} aria-pressed={each === syntax} onClick={() => onSyntax(each)}>
              {words.looks[each]}
            </button>
          ))}
        </fieldset>
      </div>
      {module === undefined ? (
        <p class="code-editor quiet-text">{words.loading}</p>
      ) : module === "failed" ? (
        <textarea
          class="mono"
          aria-label={words.value}
          value={withLineFeeds(text)}
          spellcheck={false}
          onInput={({ currentTarget }) => onChange(editedText(text, currentTarget.value))}
        />
      ) : (
        <Code create={module.createEditor} editor={editor} settings={settings} onChange={onChange} />
      )}
      <p class="hint syntax-check" role="status">
        {check.kind === "valid" && words.validSyntax(words.looks[syntax])}
        {check.kind === "unchecked" && words.syntaxUnchecked}
        {check.kind === "invalid" && (
          <button type="button" class="link warned" onClick={() => editor.current?.focusAt(check.problem.offset)}>
            {problemText(check.problem, syntax, words)}
          </button>
        )}
      </p>
    </div>
  );
}

export function problemText({ line, column, detail }: SyntaxProblem, syntax: Syntax, words: Words): string {
  return words.invalidSyntax(words.looks[syntax], line, column) + (detail === undefined ? "" : ` ${detail}.`);
}

type EditorModule = { readonly createEditor: typeof createEditor };

/** A member that hangs must not keep the user from typing. */
const loadMsMax = 10_000;

function useEditorModule(): EditorModule | "failed" | undefined {
  const [module, setModule] = useState<EditorModule | "failed">();
  useEffect(() => {
    const settle = (result: EditorModule | "failed"): void => setModule((before) => before ?? result);
    const timer = setTimeout(() => settle("failed"), loadMsMax);
    import("../on-demand/code-editor.js").then(settle, () => settle("failed"));
    return () => clearTimeout(timer);
  }, []);
  return module;
}

interface CodeProps {
  readonly create: typeof createEditor;
  readonly editor: RefObject<CodeEditor | null>;
  readonly settings: EditorSettings;
  readonly onChange: (text: string) => void;
}

function Code({ create, editor, settings, onChange }: CodeProps): JSX.Element {
  const host = useRef<HTMLDivElement>(null);
  const listener = useRef(onChange);
  listener.current = onChange;
  // Layout effects run before the next keystroke; a later one would put an outdated text back.
  useLayoutEffect(() => {
    if (host.current !== null) editor.current = create(host.current, settings, (text) => listener.current(text));
    return () => editor.current?.destroy();
  }, []);
  useLayoutEffect(() => editor.current?.update(settings), Object.values(settings));
  return <div class="code-editor" ref={host} />;
}

/** Whitespace around the JSON, such as a final newline, is kept. */
function Reformat({ text, onChange }: Pick<ValueFieldProps, "text" | "onChange">): JSX.Element {
  const words = useWords();
  const isOneLine = !/[\r\n]/.test(text.trim());
  const reformat = (): void => {
    const plain = withLineFeeds(text);
    if (!isJson(plain.trim())) return;
    const format = isOneLine ? formatJson : compactJson;
    onChange(
      editedText(
        text,
        plain.replace(plain.trim(), (json) => format(json)),
      ),
    );
  };
  return (
    <button type="button" class="link" onClick={reformat}>
      {isOneLine ? words.formatJson : words.minifyJson}
    </button>
  );
}
