/**
 * Edits TypeScript source at positions found by a parser, so that strings, comments and patterns
 * are never mistaken for code. Lines keep their numbers, which keeps the source maps valid.
 */
import { parseSync } from "oxc-parser";
import type { Program } from "oxc-parser";

/** Replaces the source from `start` up to `end` with `text`, which has no line breaks. */
export interface SourceEdit {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

export function parseModule(path: string, source: string): Program {
  const { program, errors } = parseSync(path, source, { preserveParens: false });
  if (errors[0] !== undefined) throw new Error(`Cannot parse ${path}: ${errors[0].message}`);
  return program;
}

export function applyEdits(source: string, edits: readonly SourceEdit[]): string {
  let result = "";
  let position = 0;
  for (const { start, end, text } of edits.toSorted((a, b) => a.start - b.start)) {
    if (start < position) throw new Error(`Two edits overlap at offset ${start}`);
    const lineBreaks = source.slice(start, end).split("\n").length - 1;
    result += source.slice(position, start) + text + "\n".repeat(lineBreaks);
    position = end;
  }
  return result + source.slice(position);
}
