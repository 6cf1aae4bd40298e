import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isCronosError } from "../base/errors.ts";
import { bsonDocuments } from "../../test/support/bson-values.ts";
import { parseDecimal, printDecimal } from "./decimal-text.ts";
import { parseExtendedJson, printExtendedJson } from "./extended-json.ts";
import { Decimal128 } from "./types.ts";
import { encodeDocument } from "./write.ts";

test("documents round-trip exactly through canonical text", () => {
  fc.assert(
    fc.property(bsonDocuments(3), fc.boolean(), (document, isSpaced) => {
      const text = printExtendedJson(document, { isCanonical: true, isSpaced });
      assert.deepEqual(parseExtendedJson(text), document);
      JSON.parse(text);
    }),
    { numRuns: 2_000 },
  );
});

test("relaxed text is the same after it was read and printed", () => {
  fc.assert(
    fc.property(bsonDocuments(3), (document) => {
      const text = printExtendedJson(encodeDocument(document));
      assert.equal(printExtendedJson(parseExtendedJson(text) as typeof document), text);
    }),
    { numRuns: 2_000 },
  );
});

test("parseExtendedJson() accepts the same input as JSON.parse()", () => {
  const pieces = fc.constantFrom(
    ...Array.from('{}[],:"\\-.0123eE \n'),
    ...Array.of("true", "null", '"a"', '"b":', "1.5", '{"a":1}', "[1]", '"\\u0041"', "\u0001", "é"),
  );
  const texts = fc.oneof(
    fc.array(pieces, { maxLength: 8 }).map((all) => all.join("")),
    fc.json(),
  );
  fc.assert(
    fc.property(texts, (text) => {
      let isJson = true;
      try {
        JSON.parse(text);
      } catch {
        isJson = false;
      }
      try {
        parseExtendedJson(text);
        assert.ok(isJson);
      } catch (error) {
        assert.ok(isCronosError(error, "INVALID_ARGUMENT"), String(error));
        // Names with a NUL character and lone surrogates are valid in JSON but not in BSON.
        assert.ok(!isJson || /zero character|surrogate/.test(error.message), error.message);
      }
    }),
    { numRuns: 10_000 },
  );
});

test("printDecimal() is read as the same number, whatever the 16 bytes are", () => {
  const bytes = fc.uint8Array({ minLength: 16, maxLength: 16 });
  fc.assert(
    fc.property(bytes, (all) => {
      const text = printDecimal(new Decimal128(Buffer.from(all)));
      const value = parseDecimal(text);
      assert.equal(value && printDecimal(value), text);
    }),
    { numRuns: 5_000 },
  );
});
