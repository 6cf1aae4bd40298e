import { test } from "node:test";
import { checkInvalidUpdates } from "../../../test/support/apply-update.ts";

test("updates must consist of operators on fields", () => {
  const expected =
    "Expected a valid update modifier or pipeline-style update specified as an array";
  checkInvalidUpdates({
    '{"$foo":{"a":1}}': `9 Unknown modifier: $foo. ${expected}`,
    '{"$set":{"a":1},"b":1}': `9 Unknown modifier: b. ${expected}`,
    '{"$set":5}':
      "9 Modifiers operate on fields but we found type int instead. " +
      "For example: {$mod: {<field>: ...}} not {$set: 5}",
  });
});

test("a path is changed by one operator only", () => {
  checkInvalidUpdates({
    '{"$set":{"a":1},"$inc":{"a":1}}': "40 Updating the path 'a' would create a conflict at 'a'",
    '{"$set":{"a":{},"a.b":1}}': "40 Updating the path 'a.b' would create a conflict at 'a'",
    '{"$set":{"a.b":1},"$unset":{"a":1}}':
      "40 Updating the path 'a' would create a conflict at 'a'",
    '{"$rename":{"a":"b"},"$set":{"b":1}}':
      "40 Updating the path 'b' would create a conflict at 'b'",
    '{"$set":{"a.$[]":1,"a.0":1}}': "40 Updating the path 'a.0' would create a conflict at 'a'",
  });
});

test('paths must have no empty component and at most one "$"', () => {
  checkInvalidUpdates({
    '{"$set":{"":1}}': "56 An empty update path is not valid.",
    '{"$set":{"a..b":1}}':
      "56 The update path 'a..b' contains an empty field name, which is not allowed.",
    '{"$set":{"a.$.b.$":1}}': "2 Too many positional (i.e. '$') elements found in path 'a.$.b.$'",
    '{"$set":{"$.a":1}}':
      "2 Cannot have positional (i.e. '$') element in the first position in path '$.a'",
    '{"$set":{"$[].a":1}}':
      "2 Cannot have array filter identifier (i.e. '$[<id>]') element in " +
      "the first position in path '$[].a'",
    [`{"$set":{"${"a.".repeat(200)}a":1}}`]:
      "15 The update path has 201 parts: at most 200 are allowed",
  });
});

test("$rename needs two paths that do not overlap", () => {
  checkInvalidUpdates({
    '{"$rename":{"a":1}}': "2 The 'to' field for $rename must be a string: a: 1",
    '{"$rename":{"a":"a"}}': '2 The source and target field for $rename must differ: a: "a"',
    '{"$rename":{"a":"a.b"}}':
      '2 The source and target field for $rename must not be on the same path: a: "a.b"',
    '{"$rename":{"a.$":"b"}}': "2 The source field for $rename may not be dynamic: a.$",
    '{"$rename":{"a":"b.$[]"}}': "2 The destination field for $rename may not be dynamic: b.$[]",
  });
});
