import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isCronosError } from "../base/errors.ts";
import { bsonDocuments } from "../../test/support/bson-values.ts";
import { validateBsonDocument, ElementCursor, readDocument } from "./read.ts";
import { encodeDocument, buildBsonDocument } from "./write.ts";

test("documents are the same after they were written and read", () => {
  fc.assert(
    fc.property(bsonDocuments(3), (document) => {
      const bytes = encodeDocument(document);
      assert.equal(validateBsonDocument(bytes), bytes.length);
      assert.deepEqual(readDocument(bytes), document);
      assert.deepEqual(encodeDocument(readDocument(bytes)), bytes);
      const elements = new ElementCursor(bytes);
      const copy = buildBsonDocument((writer) => {
        while (elements.next()) writer.element(elements);
      });
      assert.deepEqual(copy, bytes);
    }),
  );
});

test("damaged bytes either fail validateBsonDocument() or can be read", () => {
  const changes = fc.array(fc.tuple(fc.nat(), fc.integer({ min: 0, max: 255 })), { maxLength: 3 });
  fc.assert(
    fc.property(bsonDocuments(3), changes, fc.nat(5), (document, changed, cut) => {
      const bytes = Buffer.from(encodeDocument(document));
      for (const [at, byte] of changed) bytes[at % bytes.length] = byte;
      const damaged = bytes.subarray(0, bytes.length - cut);
      try {
        validateBsonDocument(damaged);
      } catch (error) {
        assert.ok(isCronosError(error, "INVALID_ARGUMENT"), String(error));
        return;
      }
      readDocument(damaged);
    }),
    { numRuns: 5_000 },
  );
});
