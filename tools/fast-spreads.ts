/**
 * Makes `{ ...given, more }` ten times as fast in the bundle.
 *
 * When a literal starts with a spread, V8 clones that object, and the clone's hidden class has no
 * transitions. Each further property then creates a new class, on every evaluation. On Node 20 that
 * takes 3.6 µs instead of 0.35, and defeats the inline caches of code that reads the object. A
 * literal that starts with `...null` has the same value, and is built in the ordinary way.
 */
import { Visitor } from "oxc-parser";
import type { Program } from "oxc-parser";
import type { SourceEdit } from "./edit-source.ts";

/**
 * Returns edits that add `...null` to object literals with a leading spread and more properties.
 */
export function emptySpreadEdits(program: Program): SourceEdit[] {
  const edits: SourceEdit[] = [];
  new Visitor({
    ObjectExpression({ start, properties }) {
      if (properties.length < 2 || properties[0]?.type !== "SpreadElement") return;
      edits.push({ start, end: start + 1, text: "{ ...null," });
    },
  }).visit(program);
  return edits;
}
