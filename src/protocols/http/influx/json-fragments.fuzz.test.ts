import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { isCronosError } from "../../../base/errors.ts";
import { splitJsonArray, splitJsonObject, parseRawJsonFragment } from "./json-fragments.ts";

function inParts(text: string, bytesMin: number): unknown {
  const bytes = Buffer.from(text);
  if (text.trimStart().startsWith("{")) {
    const members = [...splitJsonObject(bytes, "x")].filter((member) => member !== undefined);
    return Object.fromEntries(
      members.map(([name, part]) => [name, parseRawJsonFragment(part, "x")]),
    );
  }
  return [...splitJsonArray(bytes, "x", bytesMin)].flatMap((part) => {
    return part === undefined ? [] : parseRawJsonFragment(part, "x", (items) => `[${items}]`);
  });
}

test("splitJsonArray() and splitJsonObject() accept what JSON.parse() accepts, and nothing else", () => {
  const value = fc.oneof(fc.array(fc.jsonValue()), fc.dictionary(fc.string(), fc.jsonValue()));
  const change = fc.tuple(fc.nat(), fc.nat(1), fc.constantFrom("", ...'[]{},:"\\ '.split("")));
  fc.assert(
    fc.property(value, change, fc.nat(20), (content, [place, cut, added], bytesMin) => {
      const whole = JSON.stringify(content, undefined, place % 2);
      const at = 1 + (place % whole.length);
      const text = Buffer.from(whole.slice(0, at) + added + whole.slice(at + cut)).toString();
      let expected: unknown;
      try {
        expected = JSON.parse(text);
      } catch {
        const isRefusal = (error: unknown): boolean => isCronosError(error, "INVALID_ARGUMENT");
        return assert.throws(() => inParts(text, bytesMin), isRefusal);
      }
      assert.deepEqual(inParts(text, bytesMin), expected);
    }),
    { numRuns: 500 },
  );
});
