import { test } from "node:test";
import { checkUpdates } from "../../../test/support/apply-update.ts";

test('"$" is the element that the filter matched', () => {
  checkUpdates(
    [
      ['{"a":[1,6,7]}', '{"$set":{"a.$":0}}', '{"a":[1,0,7]}'],
      ['{"a":[1,6,7]}', '{"$set":{"a.$":0,"a.0":5,"a.3":8}}', '{"a":[5,0,7,8]}'],
      ['{"a":[6],"b":1}', '{"$unset":{"a.$":""}}', '{"a":[null],"b":1}'],
      ['{"a":[6,{"b":1}]}', '{"$set":{"a.$":1,"a.0":2}}', "40 Update created a conflict at 'a.0'"],
    ],
    { filter: '{"a":{"$gt":5}}' },
  );
  checkUpdates(
    [
      [
        '{"a":[{"x":1},{"x":2,"y":1}]}',
        '{"$set":{"a.$.y":5},"$inc":{"a.1.x":3}}',
        '{"a":[{"x":1},{"x":5,"y":5}]}',
      ],
    ],
    { filter: '{"a":{"$elemMatch":{"x":2,"y":1}}}' },
  );
  checkUpdates([
    [
      '{"a":[1]}',
      '{"$set":{"a.$":0}}',
      "2 The positional operator did not find the match needed from the query.",
    ],
  ]);
});

test('"$[]" is all elements of an array', () => {
  checkUpdates([
    ['{"a":[1,2]}', '{"$inc":{"a.$[]":10}}', '{"a":[11,12]}'],
    [
      '{"a":[{"b":[1]},{"b":[2,3]}]}',
      '{"$mul":{"a.$[].b.$[]":2}}',
      '{"a":[{"b":[2]},{"b":[4,6]}]}',
    ],
    ['{"a":[]}', '{"$set":{"a.$[]":1}}', "same"],
    ['{"a":5}', '{"$set":{"a.$[]":1}}', "2 Cannot apply array updates to non-array element a: 5"],
    [
      "{}",
      '{"$set":{"a.b.$[].c":1}}',
      "2 The path 'a.b' must exist in the document in order to apply array updates.",
    ],
  ]);
});

test('"$[name]" is the elements that an array filter matches', () => {
  checkUpdates(
    [
      ['{"a":[1,5,9]}', '{"$set":{"a.$[i]":0}}', '{"a":[1,0,0]}'],
      [
        '{"a":[{"b":[1,7]},{"b":[8]}]}',
        '{"$set":{"a.$[].b.$[i]":0}}',
        '{"a":[{"b":[1,0]},{"b":[0]}]}',
      ],
    ],
    { arrayFilters: '[{"i":{"$gte":5}}]' },
  );
  checkUpdates(
    [
      [
        '{"a":[{"x":1,"y":1},{"x":1},{"y":1}]}',
        '{"$set":{"a.$[i].p":1,"a.$[j].q":2}}',
        '{"a":[{"x":1,"y":1,"p":1,"q":2},{"x":1,"p":1},{"y":1,"q":2}]}',
      ],
      [
        '{"a":[{"x":1},{"x":1,"y":1}]}',
        '{"$set":{"a.$[i].p":1,"a.$[j].p":2}}',
        "40 Update created a conflict at 'a.1.p'",
      ],
    ],
    { arrayFilters: '[{"i.x":1},{"$or":[{"j.y":1},{"j.y":2}]}]' },
  );
});

test("$rename moves a field to the end, or to the position of an existing target", () => {
  const inArray = "field cannot be an array element,";
  checkUpdates([
    ['{"_id":1,"a":1,"c":2}', '{"$rename":{"a":"b"}}', '{"_id":1,"c":2,"b":1}'],
    ['{"a":{"b":[1]},"c":2}', '{"$rename":{"a.b":"c"}}', '{"a":{},"c":[1]}'],
    [
      '{"a":1}',
      '{"$rename":{"a":"b.c","d":"e","a.x.y":"f"}}',
      "40 Updating the path 'a.x.y' would create a conflict at 'a'",
    ],
    ['{"a":1,"x":5}', '{"$rename":{"a":"b.c","d":"x.y"}}', '{"x":5,"b":{"c":1}}'],
    ['{"a":1,"x":5}', '{"$rename":{"a":"x.y"}}', "28 Cannot create field 'y' in element {x: 5}"],
    [
      '{"a":1}',
      '{"$rename":{"a.b":"c"}}',
      "28 cannot use the part (a of a.b) to traverse the element ({a: 1})",
    ],
    [
      '{"_id":1,"a":[5]}',
      '{"$rename":{"a.0":"c"}}',
      `2 The source ${inArray} 'a.0' in doc with _id: 1 has an array field called 'a'`,
    ],
    [
      '{"_id":1,"a":[5],"b":1}',
      '{"$rename":{"b":"a.0"}}',
      `2 The destination ${inArray} 'a.0' in doc with _id: 1 has an array field called 'a'`,
    ],
    [
      '{"_id":1}',
      '{"$rename":{"_id":"b"}}',
      "66 Performing an update on the path '_id' would modify the immutable field '_id'",
    ],
  ]);
});

test("an update cannot change _id or add fields to it", () => {
  const refusal = (path: string): string =>
    `66 Performing an update on the path '${path}' would modify the immutable field '_id'`;
  checkUpdates([
    ['{"_id":1}', '{"$set":{"_id":2}}', refusal("_id")],
    ['{"_id":1,"a":1}', '{"$set":{"_id":1,"a":2}}', '{"_id":1,"a":2}'],
    ['{"_id":1}', '{"$unset":{"_id":1}}', refusal("_id")],
    ['{"_id":{"a":1}}', '{"$inc":{"_id.a":1}}', refusal("_id.a")],
    [
      '{"_id":{"a":1}}',
      '{"$set":{"_id.b":1}}',
      "66 Updating the path '_id' to _id: { a: 1, b: 1 } would modify the immutable field '_id'",
    ],
  ]);
});

test('names that begin with "$" are allowed only in nested fields', () => {
  checkUpdates([
    ['{"a":{}}', '{"$set":{"a.$x":1}}', '{"a":{"$x":1}}'],
    [
      "{}",
      '{"$set":{"$x":1}}',
      "52 The dollar ($) prefixed field '$x' in '$x' is not allowed in " +
        "the context of an update's replacement document. Consider using an aggregation pipeline " +
        "with $replaceWith.",
    ],
    ["{}", '{"$set":{"$id":1}}', "55 Found $id field without a $ref before it, which is invalid."],
  ]);
});

test("updates cannot make a document too deep or too large", () => {
  const nested = (levels: number): string => '{"a":'.repeat(levels) + "1" + "}".repeat(levels);
  const path = (parts: number): string => Array.from({ length: parts }, () => "a").join(".");
  checkUpdates([
    [nested(150), `{"$set":{"${path(150)}":${nested(50)}}}`, nested(200)],
    [
      nested(150),
      `{"$set":{"${path(150)}":${nested(51)}}}`,
      "15 Document exceeds maximum nesting depth of 200",
    ],
    [
      `{"a":"${"x".repeat(9_000_000)}"}`,
      `{"$set":{"b":"${"x".repeat(9_000_000)}"}}`,
      "10334 Resulting document after update is larger than 16777216",
    ],
  ]);
});
