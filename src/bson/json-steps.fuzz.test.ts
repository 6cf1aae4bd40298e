import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { bsonDocuments } from "../../test/support/bson-values.ts";
import { isCronosError } from "../base/errors.ts";
import { formatLineAndColumn } from "../base/plain-text.ts";
import { finishSteps } from "../base/steps.ts";
import { extendedJsonParser, ExtendedJsonPrinter, printExtendedJson } from "./extended-json.ts";
import { ObjectId } from "./types.ts";
import type { BsonValue } from "./types.ts";
import { encodeDocument, encodeValue } from "./write.ts";

const stepSizes = fc.integer({ min: 1, max: 20 });
const styles = fc.record({
  isCanonical: fc.boolean(),
  isSpaced: fc.boolean(),
  hasBareId: fc.boolean(),
});

function outcomeOf(parse: () => BsonValue): Buffer | string {
  try {
    return encodeValue(parse()).bytes;
  } catch (error) {
    assert.ok(isCronosError(error, "INVALID_ARGUMENT"), String(error));
    return error.message;
  }
}

test("parseInSteps() has the results and errors of parse()", () => {
  const regex = '{"$regex":"a","$options":""}';
  const pieces = fc.constantFrom(
    ...Array.from('{}[],:"\\-1 \n😀'),
    ...Array.of(
      "",
      "a:1,a:[],",
      '"\\u0000":1,',
      "\\ud800",
      '"$oid":1,',
      `r:${regex},s:[${regex}],`,
    ),
    ...Array.of('u:"a\\ud83d\\ude00\\n",', 'u:"\\u1",', 'u:"\\ud83d",'),
    `d:${"[".repeat(199)}${"]".repeat(199)},`,
  );
  const edits = fc.array(fc.tuple(fc.oneof(fc.constant(1), fc.nat()), fc.nat(1), pieces), {
    maxLength: 2,
  });
  const cases = fc.record({
    document: bsonDocuments(3),
    style: styles,
    edits,
    isQuery: fc.boolean(),
  });
  fc.assert(
    fc.property(cases, stepSizes, (given, size) => {
      let text = printExtendedJson(given.document, given.style);
      for (const [position, removed, piece] of given.edits) {
        const at = position % (text.length + 1);
        text = text.slice(0, at) + piece + text.slice(at + removed);
      }
      const parser = () => extendedJsonParser(text, { isQuery: given.isQuery, line: 3 });
      assert.deepEqual(
        outcomeOf(() => finishSteps(parser().parseInSteps(size))),
        outcomeOf(() => parser().parse()),
      );
    }),
    { numRuns: 1_000 },
  );
});

test("ExtendedJsonPrinter prints the text of printExtendedJson(), also for invalid UTF-8", () => {
  const id = ["_id", new ObjectId("ab".repeat(12))] as const;
  const cases = fc.tuple(bsonDocuments(3), fc.uint8Array({ maxLength: 30 }));
  fc.assert(
    fc.property(cases, styles, stepSizes, ([document, noise], style, size) => {
      const bytes = encodeDocument(
        new Map<string, BsonValue>([
          ["the noise", "😀é".repeat(9)],
          id,
          ["inner", new Map([id])],
          ...document,
        ]),
      );
      bytes.set(noise, bytes.indexOf("😀"));
      const printer = new ExtendedJsonPrinter(style, size);
      finishSteps(printer.addDocuments([bytes, bytes]));
      const text = printExtendedJson(bytes, style);
      assert.equal(String(printer.finish()), `${text},${text}`);
    }),
    { numRuns: 500 },
  );
});

test("formatLineAndColumn() counts line endings and code points", () => {
  const unit = fc.constantFrom("a", "\r", "\n", "\ud83d", "\ude00");
  fc.assert(
    fc.property(fc.string({ unit }), fc.nat(12), (text, at) => {
      const lines = text.slice(0, at).split(/\r\n?|\n/);
      const column = Array.from(lines.at(-1) ?? "").length + 1;
      assert.equal(formatLineAndColumn(text, at), `line ${lines.length}, column ${column}`);
    }),
  );
});
