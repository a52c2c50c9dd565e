import { history, redo, undo } from "@codemirror/commands";
import { EditorState } from "@codemirror/state";
import fc from "fast-check";
import { expect, test } from "vitest";
import { exactText, keepLineEndings, replaceText } from "./line-endings.js";

function editorOf(text: string) {
  const editor = {
    state: EditorState.create({ doc: text, extensions: [history(), keepLineEndings(text)] }),
    dispatch: (transaction) => {
      editor.state = transaction.state;
    },
    edit: (spec) => editor.dispatch(editor.state.update(spec)),
  };
  return editor;
}

test("edits change only their own range, and undo and redo restore every line ending", () => {
  // Each part is one position in the editor.
  const parts = fc.array(fc.constantFrom("a", "a", " ", "\ufeff", "\n", "\r\n", "\r"), { maxLength: 30, size: "max" });
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(4), fc.constantFrom("", "x", "x\n", "\n\n")), { maxLength: 6 });
  const property = fc.property(parts, edits, (first, all) => {
    const original = first.join("");
    const model = original.match(/\r\n|./gs) ?? [];
    const count = (ending) => model.filter((part) => part === ending).length;
    const [usual] = ["\n", "\r\n", "\r"].sort((a, b) => count(b) - count(a));
    const editor = editorOf(original);
    for (const [position, length, insert] of all) {
      const from = position % (model.length + 1);
      editor.edit({ changes: { from, to: Math.min(from + length, model.length), insert } });
      model.splice(from, length, ...[...insert].map((part) => (part === "\n" ? usual : part)));
      expect(exactText(editor.state)).toBe(model.join(""));
    }
    while (undo(editor));
    expect(exactText(editor.state)).toBe(original);
    while (redo(editor));
    expect(exactText(editor.state)).toBe(model.join(""));
  });
  fc.assert(property, { seed: 1, numRuns: 300 });
});

test("a replaced text brings its own line endings, and can be undone", () => {
  const editor = editorOf("a\r\nb\n");
  editor.edit(replaceText(editor.state, "a\rb\r"));
  expect(exactText(editor.state)).toBe("a\rb\r");
  undo(editor);
  expect(exactText(editor.state)).toBe("a\r\nb\n");
});
