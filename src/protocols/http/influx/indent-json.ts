/** Pretty-prints JSON as Go does, with one member per line and four spaces per level. */
import { ChunkedText } from "../../../base/chunked-text.ts";
import type { Steps } from "../../../base/steps.ts";

const TOKEN = /"(?:[^"\\]|\\.)*"|[^"{}[\]:,\s]+|[{}[\]:,]/g;

/** A piece must not end within a token. */
export function* indentJson(pieces: readonly string[]): Steps<string | Buffer> {
  const output = new ChunkedText();
  let level = 0;
  const line = (): string => `\n${"    ".repeat(level)}`;
  let before = "";
  for (const piece of pieces) {
    for (const [token] of piece.matchAll(TOKEN)) {
      const isFirst = before === "{" || before === "[";
      let text = token === ":" ? ": " : token;
      if (token === "}" || token === "]") {
        level--;
        if (!isFirst) text = line() + text;
      } else {
        if (isFirst) text = line() + text;
        if (token === ",") text += line();
        if (token === "{" || token === "[") level++;
      }
      before = token;
      if (output.add(text)) yield;
    }
  }
  output.add("\n");
  return output.finish();
}
