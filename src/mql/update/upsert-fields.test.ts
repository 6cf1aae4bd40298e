import assert from "node:assert/strict";
import { test } from "node:test";
import { upsert } from "../../../test/support/apply-update.ts";
import { parseExtendedDocument } from "../../bson/extended-json.ts";
import { compileFilter } from "../filter/compile-filter.ts";
import { checkUpsertFilter, documentFromFilter } from "./upsert-fields.ts";

const zeros = `{"$oid":"${"0".repeat(24)}"}`;

test("an upsert starts with the filter's equality fields", () => {
  const cases = [
    [
      '{"_id":7,"a":1,"b.c":2,"d":{"$gt":3},"e":{"$in":[5]}}',
      '{"$set":{"f":6}}',
      '{"_id":7,"a":1,"b":{"c":2},"e":5,"f":6}',
    ],
    [
      '{"$and":[{"_id":7},{"a":{"$eq":1}}],"b":{"$in":[1,2]}}',
      '{"$set":{"c":1}}',
      '{"_id":7,"a":1,"c":1}',
    ],
    ['{"a":{"$all":[1]},"$or":[{"b":2}]}', '{"$inc":{"b":3}}', `{"_id":${zeros},"a":1,"b":5}`],
    [
      '{"_id":7}',
      '{"$set":{"a":1},"$setOnInsert":{"b":2},"$unset":{"c":1}}',
      '{"_id":7,"a":1,"b":2}',
    ],
    ["{}", '{"$set":{"a":1,"_id":5}}', '{"_id":5,"a":1}'],
    ["{}", '{"$set":{"$x":1}}', `{"_id":${zeros},"$x":1}`],
    ['{"_id":7,"a":1}', '{"b":1}', '{"_id":7,"b":1}'],
    ['{"a":1}', '{"b":1,"_id":3}', '{"_id":3,"b":1}'],
    ['{"a":1}', '[{"$set":{"b":"$a"}}]', `{"_id":${zeros},"a":1,"b":1}`],
  ] as const;
  for (const [filter, update, answer] of cases) assert.equal(upsert(filter, update), answer);
});

test("an upsert rejects conflicting equalities and an invalid _id", () => {
  const cases = [
    [
      '{"a":1,"$and":[{"a":1}]}',
      '{"$set":{"b":1}}',
      "54 cannot infer query fields to set, path 'a' is matched twice",
    ],
    [
      '{"a":{},"a.b":1}',
      '{"$set":{"b":1}}',
      "54 cannot infer query fields to set, both paths 'a.b' and 'a' are matched",
    ],
    [
      '{"_id":1}',
      '{"$set":{"_id":2}}',
      "66 Performing an update on the path '_id' would modify the immutable field '_id'",
    ],
    [
      '{"_id":1}',
      '{"_id":2}',
      "66 After applying the update, the (immutable) field '_id' was " +
        "found to have been altered to _id: 2",
    ],
    [
      '{"_id.a":1}',
      '{"b":2}',
      "111 field at '_id' must be exactly specified, field at sub-path " + "'_id.a'found",
    ],
    [
      '{"a.b":1,"a":5}',
      '{"$set":{"b":1}}',
      "54 cannot infer query fields to set, both paths 'a.b' and 'a' are matched",
    ],
    ["{}", '{"$set":{"_id":[1]}}', "53 The '_id' value cannot be of type array"],
    [
      "{}",
      '{"_id":[1]}',
      "54 After applying the update to the document, the (immutable) field " +
        "'_id' was found to be an array or array descendant.",
    ],
    [
      "{}",
      '{"_id":{"$x":1}}',
      "52 The dollar ($) prefixed field '$x' in '_id.$x' is not allowed " +
        "in the context of an update's replacement document. Consider using an aggregation " +
        "pipeline with $replaceWith.",
    ],
    [
      '{"$expr":{"$eq":["$a",1]}}',
      '{"$set":{"b":1}}',
      "224 $expr is not allowed in the query predicate for an upsert",
    ],
  ] as const;
  for (const [filter, update, answer] of cases) assert.equal(upsert(filter, update), answer);
});

test("an upsert checks the names and the depth of the filter's top-level fields", () => {
  const nested = (levels: number): string => '{"a":'.repeat(levels) + "1" + "}".repeat(levels);
  const update = '{"$set":{"_id":1}}';
  assert.match(upsert('{"":1}', update), /An empty update path is not valid/);
  assert.equal(upsert(`{"b":${nested(199)}}`, update), `{"_id":1,"b":${nested(199)}}`);
  const value = new Map([["a", parseExtendedDocument(nested(199))]]);
  const tooDeep = { kind: "compare", operator: "eq", path: "b", value } as const;
  assert.throws(() => documentFromFilter(tooDeep), /maximum nesting depth of 200/);
});

test("checkUpsertFilter() refuses expressions, wherever they are", () => {
  const check = (filter: string): void => {
    checkUpsertFilter(compileFilter(parseExtendedDocument(filter), { now: 0 }).node);
  };
  check('{"a":{"$not":{"$gt":1}},"$or":[{"b":1},{"c":2}]}');
  for (const filter of ['{"$expr":"$a"}', '{"$nor":[{"b":1},{"$expr":"$a"}]}']) {
    assert.throws(() => check(filter), /expr is not allowed in the query predicate for an upsert/);
  }
});
