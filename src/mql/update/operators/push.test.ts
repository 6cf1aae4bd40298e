import { test } from "node:test";
import { checkUpdates } from "../../../../test/support/apply-update.ts";

test("$push adds elements at the end", () => {
  checkUpdates([
    ['{"a":[1]}', '{"$push":{"a":[2,3]}}', '{"a":[1,[2,3]]}'],
    ['{"a":[1]}', '{"$push":{"a":{"$each":[2,3]}}}', '{"a":[1,2,3]}'],
    ['{"a":[1]}', '{"$push":{"a":{"$each":[]}}}', "same"],
    ["{}", '{"$push":{"a":1,"b":{"$each":[]},"c.d":2}}', '{"a":[1],"b":[],"c":{"d":[2]}}'],
    ['{"a":[[1],5]}', '{"$push":{"a.0":2}}', '{"a":[[1,2],5]}'],
    [
      '{"_id":1,"a":{"b":5}}',
      '{"$push":{"a.b":1}}',
      "2 The field 'a.b' must be an array but is of type int in document {_id: 1}",
    ],
  ]);
});

test("$push inserts, then sorts, then slices", () => {
  checkUpdates([
    ['{"a":[1,2,3]}', '{"$push":{"a":{"$each":[8,9],"$position":0}}}', '{"a":[8,9,1,2,3]}'],
    ['{"a":[1,2,3]}', '{"$push":{"a":{"$each":[8,9],"$position":-1}}}', '{"a":[1,2,8,9,3]}'],
    ['{"a":[1,2,3]}', '{"$push":{"a":{"$each":[8],"$position":-9}}}', '{"a":[8,1,2,3]}'],
    ['{"a":[1,2,3]}', '{"$push":{"a":{"$each":[8],"$position":9}}}', '{"a":[1,2,3,8]}'],
    ['{"a":[1,2,3]}', '{"$push":{"a":{"$each":[8],"$slice":2}}}', '{"a":[1,2]}'],
    ['{"a":[1,2,3]}', '{"$push":{"a":{"$each":[8],"$slice":-2}}}', '{"a":[3,8]}'],
    ['{"a":[1,2,3]}', '{"$push":{"a":{"$each":[8],"$slice":0}}}', '{"a":[]}'],
    ['{"a":[5,1]}', '{"$push":{"a":{"$slice":3,"$sort":-1,"$each":[9,3]}}}', '{"a":[9,5,3]}'],
    ['{"a":[1,2]}', '{"$push":{"a":{"$each":[],"$sort":1}}}', "same"],
  ]);
});

test("$sort of $push orders documents by several fields; a missing one is null", () => {
  checkUpdates([
    [
      '{"a":[{"x":{"y":2}},{"x":{"y":1}},3]}',
      '{"$push":{"a":{"$each":[],"$sort":{"x.y":1}}}}',
      '{"a":[3,{"x":{"y":1}},{"x":{"y":2}}]}',
    ],
    [
      '{"a":[{"x":1,"y":1},{"x":2},{"x":1,"y":2}]}',
      '{"$push":{"a":{"$each":[],"$sort":{"x":1,"y":-1}}}}',
      '{"a":[{"x":1,"y":2},{"x":1,"y":1},{"x":2}]}',
    ],
  ]);
});

test("$push refuses clauses that are not valid", () => {
  const refusals = {
    '{"$each":1}': "The argument to $each in $push must be an array but it was of type: int",
    '{"$each":[],"$x":1}': "Unrecognized clause in $push: $x",
    '{"$each":[],"$slice":1.5}':
      "The value for $slice must be an integer value but was given type: double",
    '{"$each":[],"$position":"x"}':
      "The value for $position must be an integer value, not of type: string",
    '{"$each":[],"$sort":2}': "The $sort element value must be either 1 or -1",
    '{"$each":[],"$sort":{"a":"x"}}': "The $sort element value must be either 1 or -1",
    '{"$each":[],"$sort":{}}': "The sort pattern is empty when it should be a set of fields.",
    '{"$each":[],"$sort":{"a..b":1}}':
      "The $sort field is a dotted field but has an empty part: a..b",
    '{"$each":[],"$sort":"x"}':
      "The $sort is invalid: use 1/-1 to sort the whole element, " +
      "or {field:1/-1} to sort embedded fields",
  };
  checkUpdates(
    Object.entries(refusals).map(([push, text]) => ["{}", `{"$push":{"a":${push}}}`, `2 ${text}`]),
  );
});
