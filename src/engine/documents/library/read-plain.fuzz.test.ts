import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { codePoints } from "../../../../test/support/code-points.ts";
import { bsonDocuments } from "../../../../test/support/bson-values.ts";
import { validateBsonDocument } from "../../../bson/read.ts";
import { encodeDocument } from "../../../bson/write.ts";
import { decodeBsonToPlainObject } from "./read-plain.ts";
import { encodeArgumentsAsBson } from "./write-plain.ts";

test("the result of decodeBsonToPlainObject() can always be encoded again", () => {
  fc.assert(
    fc.property(bsonDocuments(3), (document) => {
      const plain = decodeBsonToPlainObject(encodeDocument(document));
      const again = encodeArgumentsAsBson("f()", plain);
      assert.equal(validateBsonDocument(again), again.length);
      assert.deepEqual(decodeBsonToPlainObject(again), plain);
    }),
  );
});

const names = fc.oneof(
  fc.constantFrom("__proto__", "constructor", "10", "2", ""),
  fc.string({ maxLength: 40, unit: codePoints }).map((name) => name.replaceAll("\0", "")),
);
const leaves = fc.oneof(
  fc.string({ maxLength: 50 }),
  fc.double(),
  fc.integer(),
  fc.bigInt(2n ** 53n, 2n ** 63n - 1n),
  fc.boolean(),
  fc.constant(null),
  fc.date({ noInvalidDate: true }),
  fc.uint8Array({ maxLength: 5 }).map((bytes) => Buffer.from(bytes)),
);
const { value: values } = fc.letrec<{ readonly value: unknown }>((tie) => ({
  value: fc.oneof(
    { depthSize: "small" },
    leaves,
    fc.array(tie("value"), { maxLength: 4 }),
    fc.dictionary(names, tie("value"), { maxKeys: 4, noNullPrototype: true }),
  ),
}));

test("decodeBsonToPlainObject() gives the same values that were written", () => {
  fc.assert(
    fc.property(values, (value) => {
      assert.deepEqual(decodeBsonToPlainObject(encodeArgumentsAsBson("f()", { value })), { value });
    }),
    { numRuns: 500 },
  );
});
