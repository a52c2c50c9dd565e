/**
 * CodeMirror holds lines without their endings. This keeps the ending of each line beside the document, through edits,
 * undo and redo. A new line gets the ending that most lines had.
 */

import { invertedEffects } from "@codemirror/commands";
import {
  type EditorState,
  type Extension,
  StateEffect,
  StateField,
  type Transaction,
  type TransactionSpec,
} from "@codemirror/state";
import { lineEndingsOf, usualEnding } from "../values/text-edit.js";

interface Endings {
  readonly usual: string;
  /** One for each line but the last; undefined while all are the usual one. */
  readonly each: readonly string[] | undefined;
}

const setEndings = StateEffect.define<Endings>();

const endingsField = StateField.define<Endings>({
  create: () => endingsOf(""),
  update: (endings, transaction) =>
    // An undo of several joined edits has an effect for each, and the earliest state comes last.
    transaction.effects.findLast((effect) => effect.is(setEndings))?.value ?? afterChanges(endings, transaction),
});

/** `text` is what the editor starts with. */
export function keepLineEndings(text: string): Extension {
  return [
    endingsField.init(() => endingsOf(text)),
    invertedEffects.of(({ docChanged, startState }) =>
      docChanged ? [setEndings.of(startState.field(endingsField))] : [],
    ),
  ];
}

export function exactText(state: EditorState): string {
  const { usual, each } = state.field(endingsField);
  if (each === undefined) return state.doc.sliceString(0, state.doc.length, usual);
  let line = 0;
  return state.doc.toString().replace(/\n/g, () => each[line++] ?? usual);
}

/** Replaces the whole document with a text and its line endings. */
export function replaceText({ doc }: EditorState, text: string): TransactionSpec {
  return { changes: { from: 0, to: doc.length, insert: text }, effects: setEndings.of(endingsOf(text)) };
}

function endingsOf(text: string): Endings {
  const each = lineEndingsOf(text);
  const usual = usualEnding(each);
  return { usual, each: each.every((ending) => ending === usual) ? undefined : each };
}

function afterChanges(endings: Endings, { changes, startState: { doc } }: Transaction): Endings {
  const { usual, each } = endings;
  if (each === undefined) return endings;
  const parts: (readonly string[])[] = [];
  let next = 0;
  changes.iterChanges((from, to, _newFrom, _newTo, inserted) => {
    const [first, last] = [doc.lineAt(from).number - 1, doc.lineAt(to).number - 1];
    if (first === last && inserted.lines === 1) return;
    parts.push(each.slice(next, first), new Array<string>(inserted.lines - 1).fill(usual));
    next = last;
  });
  return parts.length === 0 ? endings : { usual, each: [...parts, each.slice(next)].flat() };
}
