import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject, toPlain } from "../../../../test/support/documents-fixture.ts";
import { documentAsRawValue, schemaFailureReasons } from "./schema-reasons.ts";

test("schemaFailureReasons() has a reason for each keyword that is not satisfied", () => {
  const schema = { required: ["a", "b"], properties: { a: { bsonType: "int" } }, maxProperties: 9 };
  const type = { specifiedAs: { bsonType: "int" }, reason: "type did not match" };
  const details = [
    { operatorName: "bsonType", ...type, consideredValue: "x", consideredType: "string" },
  ];
  assert.deepEqual(
    schemaFailureReasons(documentOf(schema), documentAsRawValue(encodeObject({ a: "x" }))).map(
      toPlain,
    ),
    [
      { operatorName: "properties", propertiesNotSatisfied: [{ propertyName: "a", details }] },
      {
        operatorName: "required",
        specifiedAs: { required: ["a", "b"] },
        missingProperties: ["b"],
      },
    ],
  );
});
