import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

const documents = `[{"k":"a","v":1},{"k":"b","v":2},{"k":"a","v":3.5},{"v":4},{"k":null,"v":"x"}]`;

test("$group makes one document for each key", () => {
  checkPipelineCases([
    [
      `[{"$group":{"_id":"$k","n":{"$sum":1},"s":{"$sum":"$v"},"m":{"$avg":"$v"}}}]`,
      documents,
      `[{"_id":"a","n":2,"s":4.5,"m":2.25},{"_id":"b","n":1,"s":2,"m":2.0},
        {"_id":null,"n":2,"s":4,"m":4.0}]`,
    ],
    [
      `[{"$group":{"_id":null,"all":{"$push":"$k"}}}]`,
      documents,
      `[{"_id":null,"all":["a","b","a",null]}]`,
    ],
    [`[{"$group":{"_id":{"$toUpper":"$k"}}}]`, documents, `[{"_id":"A"},{"_id":"B"},{"_id":""}]`],
    [`[{"$group":{"_id":"$k","n":{"$count":{}}}}]`, "[]", "[]"],
    [
      `[{"$group":{"_id":"$k","n":{"$sum":1}}}]`,
      `[{"k":1},{"k":1.0},{"k":{"$numberLong":"1"}},{"k":{"a":1}},{"k":{"a":1.0}},{"k":[1]},
        {"k":{}}]`,
      `[{"_id":1,"n":3},{"_id":{"a":1},"n":2},{"_id":[1],"n":1},{"_id":{},"n":1}]`,
    ],
    [
      `[{"$group":{"_id":{"a":"$a","b":"$b"}}}]`,
      `[{"a":1,"b":2},{"a":1},{"a":1,"b":null},{"b":2,"a":1}]`,
      `[{"_id":{"a":1,"b":2}},{"_id":{"a":1}},{"_id":{"a":1,"b":null}}]`,
    ],
  ]);
});

test("$group refuses wrong arguments", () => {
  checkPipelineCases([
    [`[{"$group":1}]`, "[]", "15947 a group's fields must be specified in an object"],
    [`[{"$group":{"n":{"$sum":1}}}]`, "[]", "15955 a group specification must include an _id"],
    [`[{"$group":{"_id":1,"n":1}}]`, "[]", "40234 The field 'n' must be an accumulator object"],
    [
      `[{"$group":{"_id":1,"a.b":{"$sum":1}}}]`,
      "[]",
      "40235 The field name 'a.b' cannot contain '.'",
    ],
    [
      `[{"$group":{"_id":1,"n":{"$sum":1,"$avg":1}}}]`,
      "[]",
      "40238 The field 'n' must specify one accumulator",
    ],
    [`[{"$group":{"_id":1,"n":{"$foo":1}}}]`, "[]", "15952 unknown group operator '$foo'"],
  ]);
});
