import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { BSON } from "mongodb";
import { bsonDocuments } from "../../test/support/bson-values.ts";
import { printExtendedJson } from "./extended-json.ts";
import { encodeDocument } from "./write.ts";

/** MongoDB's driver converts these deprecated types to other types, so it cannot print them. */
const unknownToDriver = /\{"\$(?:undefined|dbPointer)":/;

for (const isCanonical of [true, false]) {
  test(`printExtendedJson() gives what MongoDB's driver gives, canonical: ${isCanonical}`, () => {
    fc.assert(
      fc.property(bsonDocuments(3), (document) => {
        const bytes = encodeDocument(document);
        const text = printExtendedJson(bytes, { isCanonical });
        fc.pre(!unknownToDriver.test(text));
        const values = BSON.deserialize(bytes, { promoteValues: false, bsonRegExp: true });
        const expected = BSON.EJSON.stringify(values, { relaxed: !isCanonical });
        // The driver, like JSON.stringify(), prints -0 as 0 in relaxed mode.
        assert.equal(JSON.stringify(JSON.parse(text)), JSON.stringify(JSON.parse(expected)));
      }),
      { numRuns: 5_000 },
    );
  });
}
