import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bsonDocuments } from "../../test/support/bson-values.ts";
import { parseExtendedJson, printExtendedJson } from "./extended-json.ts";
import { simpleJsonToBson } from "./plain-json.ts";
import { isDocument } from "./types.ts";
import { encodeDocument } from "./write.ts";

/** Converts text with the full parser. Returns undefined if the text is not a document. */
function slowly(text: string): Buffer | undefined {
  try {
    const value = parseExtendedJson(text);
    return isDocument(value) ? encodeDocument(value) : undefined;
  } catch {
    return undefined;
  }
}

function check(text: string): boolean {
  const found = simpleJsonToBson(Buffer.from(text));
  if (found !== undefined) assert.deepEqual(found, slowly(text), text);
  return found !== undefined;
}

test("simpleJsonToBson() agrees with parseExtendedJson() or returns undefined", () => {
  const numbers = fc.constantFrom(..."0 -0 01 12345678901 -9007199254740993 1.0 1e3".split(" "));
  const odd = fc.constantFrom("-", ".", "}", "]", ",", '"', "\\n", '{"$oid":1}', "nul", "é", "\0");
  const texts = fc.tuple(fc.json(), fc.nat(), fc.oneof(numbers, odd)).map(([json, at, piece]) => {
    const text = `{"a":${json}, "b": [1, ${json}]}`;
    const place = at % text.length;
    return at % 3 === 0 ? text : text.slice(0, place) + piece + text.slice(place);
  });
  fc.assert(
    fc.property(texts, (text) => void check(text)),
    { numRuns: 10_000 },
  );
  const printed = bsonDocuments(3).map((document) => {
    return printExtendedJson(document, { isSpaced: true });
  });
  fc.assert(
    fc.property(printed, (text) => void check(text)),
    { numRuns: 2_000 },
  );
});
