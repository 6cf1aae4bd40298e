import { test } from "node:test";
import { checkUpdates } from "../../../test/support/apply-update.ts";
import { Double } from "../../bson/types.ts";

test("a replacement keeps the _id at the beginning", () => {
  checkUpdates([
    ['{"_id":1,"a":1,"b":2}', '{"c":3}', '{"_id":1,"c":3}'],
    ['{"_id":1,"a":1}', '{"c":3,"_id":1}', '{"_id":1,"c":3}'],
    ['{"_id":1,"a":1}', "{}", '{"_id":1}'],
    ['{"_id":1,"a":1}', '{"a":1}', "same"],
    [
      '{"_id":1}',
      '{"at":{"$timestamp":{"t":0,"i":0}}}',
      '{"_id":1,"at":{"$timestamp":{"t":1706702400,"i":1}}}',
    ],
    [
      '{"_id":1}',
      '{"_id":2}',
      "66 After applying the update, the (immutable) field '_id' was " +
        "found to have been altered to _id: 2",
    ],
    [
      '{"_id":1}',
      '{"a":1,"$x":2}',
      "52 The dollar ($) prefixed field '$x' in '$x' is not " +
        "allowed in the context of an update's replacement document. Consider using an " +
        "aggregation pipeline with $replaceWith.",
    ],
  ]);
});

test("a pipeline computes the new document from the old one", () => {
  const variables = new Map([["factor", new Double(2)]]);
  checkUpdates(
    [
      [
        '{"_id":1,"a":2,"b":3}',
        '[{"$set":{"s":{"$add":["$a","$b"]}}},{"$unset":"a"}]',
        '{"_id":1,"b":3,"s":5}',
      ],
      ['{"_id":1,"a":2}', '[{"$set":{"a":{"$multiply":["$a","$$factor"]}}}]', '{"_id":1,"a":4.0}'],
      ['{"_id":1,"a":{"b":2}}', '[{"$replaceWith":"$a"}]', '{"_id":1,"b":2}'],
      ['{"_id":1,"a":2}', '[{"$project":{"a":1,"_id":0}}]', "same"],
      [
        '{"_id":1,"a":2}',
        '[{"$set":{"_id":2}}]',
        "66 After applying the update, the (immutable) " +
          "field '_id' was found to have been altered to _id: 2",
      ],
      ["{}", '[{"$match":{"a":1}}]', "72 $match is not allowed to be used within an update"],
    ],
    { variables },
  );
  checkUpdates([["{}", "[]", "9 arrayFilters may not be specified for pipeline-style updates"]], {
    arrayFilters: '[{"i":1}]',
  });
});
