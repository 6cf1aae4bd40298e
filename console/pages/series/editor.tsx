/**
 * The query editor. It lives in a shadow root, where CodeMirror uses constructed style sheets. In
 * the main document it would add a style element, which the content security policy blocks.
 */
import { acceptCompletion, autocompletion, closeCompletion } from "@codemirror/autocomplete";
import { history, historyKeymap } from "@codemirror/commands";
import { StateEffect, StateField } from "@codemirror/state";
import { Decoration, EditorView, keymap, placeholder } from "@codemirror/view";
import type { Signal } from "@preact/signals";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { completeInfluxql } from "./completion.ts";
import { recentQueries } from "./history.ts";
import { tokensOf } from "./statement.ts";

const theme = EditorView.theme({
  "&": { border: "1px solid var(--edge)", borderRadius: "4px", background: "var(--paper)" },
  "&.cm-focused": { outline: "2px solid var(--accent)", outlineOffset: "-1px" },
  ".cm-scroller": { font: "13px/21px var(--mono)", maxHeight: "40vh" },
  ".cm-content": { minHeight: "79px", padding: "8px 4px", caretColor: "var(--ink)" },
  ".cm-placeholder, .comment, .cm-completionDetail": { color: "var(--dim)", fontStyle: "normal" },
  ".keyword": { color: "var(--accent)" },
  ".text, .variable": { color: "var(--string)" },
  ".wrong": { textDecoration: "underline wavy var(--bad)", background: "var(--bad-tint)" },
  ".cm-tooltip": { border: "1px solid var(--edge)", background: "var(--paper)" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: "3px 8px", font: "12px var(--mono)" },
  ".cm-tooltip-autocomplete ul li[aria-selected]": {
    background: "var(--tint)",
    color: "var(--ink)",
  },
});

const colours = EditorView.decorations.compute(["doc"], ({ doc }) => {
  const marks = tokensOf(doc.toString()).map(({ kind, from, text }) =>
    Decoration.mark({ class: kind }).range(from, from + text.length),
  );
  return Decoration.set(marks);
});

const setError = StateEffect.define<number | undefined>();

/** Underlines the token at which the server reported an error, until the text changes. */
const error = StateField.define({
  create: () => Decoration.none,
  update(marks, { docChanged, effects, newDoc }) {
    const position = effects.find((each) => each.is(setError))?.value as number | undefined;
    if (position === undefined)
      return docChanged || effects.some((each) => each.is(setError)) ? Decoration.none : marks;
    const tokens = tokensOf(newDoc.toString());
    const token = tokens.find(({ from, text }) => from + text.length > position) ?? tokens.at(-1);
    return Decoration.set(
      token
        ? Decoration.mark({ class: "wrong" }).range(token.from, token.from + token.text.length)
        : [],
    );
  },
  provide: (field) => EditorView.decorations.from(field),
});

function newLine(view: EditorView): boolean {
  view.dispatch(view.state.replaceSelection("\n"), { scrollIntoView: true });
  return true;
}

/**
 * Handles edits that replace a selection or join lines. The browser would add style attributes to
 * keep the colours, and the content security policy blocks those.
 */
const ownEditing = EditorView.domEventHandlers({
  beforeinput({ inputType, data, cancelable }, view) {
    // The editor may not know of a new selection yet, and in a shadow root the event has no range.
    const chosen = (view.root as Partial<Document>).getSelection?.();
    if (!cancelable || view.composing || !chosen?.rangeCount) return false;
    if (!/^(insertText|delete(Content|Word|SoftLine|HardLine))/.test(inputType)) return false;
    const range = chosen.getRangeAt(0);
    let from = view.posAtDOM(range.startContainer, range.startOffset);
    let to = view.posAtDOM(range.endContainer, range.endOffset);
    if (from === to) {
      const { doc } = view.state;
      const line = doc.lineAt(from);
      if (inputType.endsWith("Backward") && from === line.from && from > 0) from--;
      else if (inputType.endsWith("Forward") && to === line.to && to < doc.length) to++;
      else return false;
    }
    const insert = data ?? "";
    const anchor = from + insert.length;
    const userEvent = insert === "" ? "delete.backward" : "input.type";
    view.dispatch({ changes: { from, to, insert }, selection: { anchor }, userEvent });
    return true;
  },
});

interface Props {
  readonly text: Signal<string>;
  readonly errorAt: number | undefined;
  readonly onRun: () => void;
}

export function Editor({ text, errorAt, onRun }: Props) {
  const host = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView>(undefined);
  const run = useRef(onRun);
  run.current = onRun;
  useLayoutEffect(() => {
    const root = host.current?.attachShadow({ mode: "open" });
    if (root === undefined) return undefined;
    const recall = (step: number) => (): boolean => {
      const recent = recentQueries();
      text.value = recent[recent.indexOf(text.value) + step] ?? text.value;
      return true;
    };
    const submit = (editor: EditorView): boolean => {
      closeCompletion(editor);
      run.current();
      return true;
    };
    const keys = [
      { key: "Mod-Enter", run: submit },
      { key: "Ctrl-ArrowUp", run: recall(1) },
      { key: "Ctrl-ArrowDown", run: recall(-1) },
      { key: "Tab", run: acceptCompletion },
      { key: "Enter", run: newLine },
    ];
    const extensions = [
      [theme, colours, error, ownEditing, history(), EditorView.lineWrapping],
      // Cursor movement and deletion are left to the browser; CodeMirror's keymap would add 10 kB.
      keymap.of([...keys, ...historyKeymap]),
      autocompletion({ override: [completeInfluxql], icons: false }),
      placeholder("SELECT mean(usage) FROM cpu WHERE $range GROUP BY time($step), host"),
      EditorView.contentAttributes.of({ "aria-label": "Query" }),
      EditorView.updateListener.of(
        ({ docChanged, state }) => docChanged && (text.value = state.doc.toString()),
      ),
    ];
    const made = (view.current = new EditorView({
      doc: text.peek(),
      extensions,
      root,
      parent: root,
    }));
    return () => made.destroy();
  }, []);
  useLayoutEffect(() => {
    const shown = view.current?.state.doc;
    if (shown === undefined || shown.toString() === text.value) return;
    view.current?.dispatch({ changes: { from: 0, to: shown.length, insert: text.value } });
  }, [text.value]);
  useEffect(() => view.current?.dispatch({ effects: setError.of(errorAt) }), [errorAt]);
  return <div ref={host} class="editor" />;
}
