import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { bsonDocuments, bsonValues } from "../../../test/support/bson-values.ts";
import { encodeObject } from "../../../test/support/documents-fixture.ts";
import { encodeDocument } from "../../bson/write.ts";
import { decodeWireValue, encodeWireValue } from "./wire.ts";

test("decodeWireValue() returns what encodeWireValue() was given, after a link has carried it", () => {
  const property = fc.property(bsonValues(), bsonDocuments(), (value, filter) => {
    const given = { ids: [value], filter, documents: [encodeDocument(filter), encodeObject({})] };
    assert.deepEqual(decodeWireValue(structuredClone(encodeWireValue(given))), given);
  });
  fc.assert(property);
});
