/**
 * A unit for `fc.string()` with the same characters as its unit "binary". For that one, fast-check
 * builds a table of all code points: 80 MB, which slow down every full garbage collection.
 */
import * as fc from "fast-check";

const FIRST_SURROGATE = 0xd800;
const SURROGATE_COUNT = 0x800;
const LAST_CODE_POINT = 0x10ffff;

/** Generates any code point except the surrogates. */
export const codePoints: fc.Arbitrary<string> = fc
  .nat(LAST_CODE_POINT - SURROGATE_COUNT)
  .map(characterAt, indexOf);

function characterAt(index: number): string {
  return String.fromCodePoint(index < FIRST_SURROGATE ? index : index + SURROGATE_COUNT);
}

/** With this inverse, fast-check also generates its special strings, such as "__proto__". */
function indexOf(character: unknown): number {
  const codePoint = typeof character === "string" ? (character.codePointAt(0) ?? 0) : 0;
  const index = codePoint < FIRST_SURROGATE ? codePoint : codePoint - SURROGATE_COUNT;
  if (characterAt(index) !== character) throw new Error("Expected one code point");
  return index;
}
