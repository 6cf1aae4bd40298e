import { test } from "node:test";
import { checkInvalidUpdates, checkUpdates } from "../../../test/support/apply-update.ts";

test("an array filter applies to elements of any type, and may have several conditions", () => {
  const update = '{"$set":{"a.$[i]":0}}';
  const document = '{"a":[1,"x",[7],{"b":1,"c":2},{"b":1}]}';
  const cases = {
    '[{"i":{"$type":"string"}}]': '{"a":[1,0,[7],{"b":1,"c":2},{"b":1}]}',
    '[{"i":{"$gt":5}}]': '{"a":[1,"x",0,{"b":1,"c":2},{"b":1}]}',
    '[{"i.b":1,"i.c":{"$ne":2}}]': '{"a":[1,"x",[7],{"b":1,"c":2},0]}',
    '[{"$or":[{"i":1},{"i":"x"}]}]': '{"a":[0,0,[7],{"b":1,"c":2},{"b":1}]}',
  };
  for (const [arrayFilters, answer] of Object.entries(cases)) {
    checkUpdates([[document, update, answer]], { arrayFilters });
  }
});

test("each array filter must have one identifier and must be used", () => {
  const set = '{"$set":{"a.$[i]":1}}';
  const cause = "Error parsing array filter :: caused by ::";
  checkInvalidUpdates({ [set]: "2 No array filter found for identifier 'i' in path 'a.$[i]'" });
  const refusals = {
    '[{"i":1},{"j":1}]':
      "9 The array filter for identifier 'j' was not used in the update " +
      "{ $set: { a.$[i]: 1 } }",
    '[{"i":1},{"i.x":1}]': "9 Found multiple array filters with the same top-level field name i",
    '[{"i":1,"j":1}]': `9 ${cause} Expected a single top-level field name, found 'i' and 'j'`,
    '[{"I":1}]':
      `2 ${cause} The top-level field name must be an alphanumeric string beginning ` +
      "with a lowercase letter, found 'I'",
    "[{}]": "9 Cannot use an expression without a top-level field name in arrayFilters",
    "[1]":
      "14 BSON field 'update.updates.arrayFilters.0' is the wrong type 'int', " +
      "expected type 'object'",
  };
  for (const [arrayFilters, text] of Object.entries(refusals)) {
    checkInvalidUpdates({ [set]: text }, { arrayFilters });
  }
});
