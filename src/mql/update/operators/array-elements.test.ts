import { test } from "node:test";
import { checkUpdates } from "../../../../test/support/apply-update.ts";

test("$addToSet adds only values that are not present", () => {
  checkUpdates([
    ['{"a":[1,"x"]}', '{"$addToSet":{"a":2}}', '{"a":[1,"x",2]}'],
    ['{"a":[1,"x"]}', '{"$addToSet":{"a":1.0}}', "same"],
    [
      '{"a":[{"x":1,"y":2}]}',
      '{"$addToSet":{"a":{"y":2,"x":1}}}',
      '{"a":[{"x":1,"y":2},{"y":2,"x":1}]}',
    ],
    ['{"a":[1]}', '{"$addToSet":{"a":{"$each":[3,1,3,null,2]}}}', '{"a":[1,3,null,2]}'],
    ['{"a":[1]}', '{"$addToSet":{"a":[1]}}', '{"a":[1,[1]]}'],
    ["{}", '{"$addToSet":{"a":{"$each":[1,1]}}}', '{"a":[1]}'],
    [
      '{"a":5}',
      '{"$addToSet":{"a":1}}',
      "2 Cannot apply $addToSet to non-array field. Field " + "named 'a' has non-array type int",
    ],
    [
      "{}",
      '{"$addToSet":{"a":{"$each":1}}}',
      "14 The argument to $each in $addToSet must be an " + "array but it was of type int",
    ],
    [
      "{}",
      '{"$addToSet":{"a":{"$each":[1],"$slice":1}}}',
      "2 Found unexpected fields after " + "$each in $addToSet: { $each: [ 1 ], $slice: 1 }",
    ],
  ]);
});

test("$pop removes the last or the first element", () => {
  checkUpdates([
    ['{"a":[1,2,3]}', '{"$pop":{"a":1}}', '{"a":[1,2]}'],
    ['{"a":[1,2,3]}', '{"$pop":{"a":-1}}', '{"a":[2,3]}'],
    ['{"a":[],"b":{}}', '{"$pop":{"a":1,"b.c":1,"d.e":1}}', "same"],
    ['{"a":5}', '{"$pop":{"a":1}}', "14 Path 'a' contains an element of non-array type 'int'"],
    [
      '{"a":5}',
      '{"$pop":{"a.b.c":1}}',
      "28 Cannot use the part (b) of (a.b.c) to traverse the element ({a: 5})",
    ],
    ["{}", '{"$pop":{"a":2}}', "9 $pop expects 1 or -1, found: 2"],
    ["{}", '{"$pop":{"a":true}}', "9 Expected a number in: a: true"],
    ["{}", '{"$pop":{"a":1.5}}', "9 Expected an integer: a: 1.5"],
  ]);
});

test("$pull takes values, conditions, and filters on documents", () => {
  checkUpdates([
    ['{"a":[1,2,1.0,[1]]}', '{"$pull":{"a":1}}', '{"a":[2,[1]]}'],
    ['{"a":[1,5,8,"x"]}', '{"$pull":{"a":{"$gte":5}}}', '{"a":[1,"x"]}'],
    ['{"a":["b","c"]}', '{"$pull":{"a":{"$in":["b","d"]}}}', '{"a":["c"]}'],
    [
      '{"a":["bx","c"]}',
      '{"$pull":{"a":{"$regularExpression":{"pattern":"^b","options":""}}}}',
      '{"a":["c"]}',
    ],
    [
      '{"a":[{"s":8,"i":"B","c":1},{"s":8},{"i":"B"},8]}',
      '{"$pull":{"a":{"i":"B","s":8}}}',
      '{"a":[{"s":8},{"i":"B"},8]}',
    ],
    [
      '{"a":[{"b":[{"q":1,"r":5}]},{"b":[{"q":2}]}]}',
      '{"$pull":{"a":{"b":{"$elemMatch":{"q":1,"r":{"$gte":5}}}}}}',
      '{"a":[{"b":[{"q":2}]}]}',
    ],
    ['{"a":[{"x":1},{"x":2}]}', '{"$pull":{"a":{"$or":[{"x":1},{"x":3}]}}}', '{"a":[{"x":2}]}'],
    ['{"a":[1]}', '{"$pull":{"a":2,"b":1,"c.d":1}}', "same"],
    ['{"a":1}', '{"$pull":{"a":1}}', "2 Cannot apply $pull to a non-array value"],
  ]);
});

test("$pullAll removes all equal elements", () => {
  checkUpdates([
    ['{"a":[1,2,null,2,3,{"x":1}]}', '{"$pullAll":{"a":[2,3,null,{"x":1}]}}', '{"a":[1]}'],
    ["{}", '{"$pullAll":{"a":1}}', "2 $pullAll requires an array argument but was given a int"],
  ]);
});
