import assert from "node:assert/strict";
import { test } from "node:test";
import { Binary, bsonTypes } from "../../../bson/types.ts";
import type { BsonValue } from "../../../bson/types.ts";
import { mqlError } from "../../../mql/mql-error.ts";
import { runTranslatingBucketErrors } from "./bucket-errors.ts";

test("runTranslatingBucketErrors() translates engine errors to BUCKET errors", async () => {
  const duplicate = (index: string, entries: readonly (readonly [string, BsonValue])[]) => {
    return mqlError("DuplicateKey", "", { details: { index, keyValue: new Map(entries) } });
  };
  const types = { index: "i", path: "a.b", expected: bsonTypes.int32, type: bsonTypes.string };
  const cases: readonly (readonly [error: Error, message: string])[] = [
    [mqlError("NamespaceNotFound", "ns"), "NOSUCHBUCKET No such bucket: 'b'"],
    [mqlError("NamespaceExists", "ns"), "BUCKETALREADYEXISTS Bucket already exists: b"],
    [duplicate("_id_", [["_id", 5]]), "DUPLICATEKEY Duplicate key: _id '5'"],
    [duplicate("a", [["a", "x"]]), "DUPLICATEKEY Duplicate key: 'a' x"],
    [
      duplicate("a_b", [
        ["a", null],
        ["b", new Binary(0, Buffer.from("ab"))],
      ]),
      "DUPLICATEKEY Duplicate key: 'a, b' [null, 0x6162]",
    ],
    [
      mqlError("TypeMismatch", "", { details: types }),
      "INDEXTYPE_MISMATCH Index type mismatch: index 'i' expects 'INT32', but selector 'a.b' " +
        "matched a value of type 'STRING'",
    ],
    [
      mqlError(51091, "Regular expression is invalid: missing )"),
      "ERR BQL parse error: Invalid $regex pattern: missing )",
    ],
    [mqlError("TypeMismatch", "Something else"), "Something else"],
    [new TypeError("A bug"), "A bug"],
  ];
  for (const [error, message] of cases) {
    assert.throws(() => runTranslatingBucketErrors("b", () => assert.fail(error)), { message });
    await assert.rejects(async () => runTranslatingBucketErrors("b", () => Promise.reject(error)), {
      message,
    });
  }
});
