import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

test("$addFields and $set add and change fields, and leave the others", () => {
  checkPipelineCases([
    [
      `[{"$addFields":{"c":{"$add":["$a",1]},"a":"x"}}]`,
      `[{"_id":1,"a":1,"b":2}]`,
      `[{"_id":1,"a":"x","b":2,"c":2}]`,
    ],
    [`[{"$set":{"a.x":1,"b.y":2}}]`, `[{"a":5,"b":{"z":1}}]`, `[{"a":{"x":1},"b":{"z":1,"y":2}}]`],
    [`[{"$set":{"a":{"x":1}}}]`, `[{"a":[{"y":2},3]}]`, `[{"a":[{"y":2,"x":1},{"x":1}]}]`],
    [`[{"$set":{"a":"$none"}}]`, `[{"a":1,"b":2}]`, `[{"b":2}]`],
    [`[{"$set":{"a":"$b","b":"$a"}}]`, `[{"a":1,"b":2}]`, `[{"a":2,"b":1}]`],
    [`[{"$set":{"a":{"$literal":{"x":1}}}}]`, `[{"a":{"y":1}}]`, `[{"a":{"x":1}}]`],
    [`[{"$set":{"a":{}}}]`, `[{"a":{"y":1}}]`, `[{"a":{}}]`],
    [`[{"$set":{}},{"$addFields":{}}]`, `[{"a":1}]`, `[{"a":1}]`],
    [`[{"$set":{"x":"$$NOW"}}]`, `[{}]`, `[{"x":{"$date":"2024-02-29T00:00:00Z"}}]`],
  ]);
});

test("$addFields rejects conflicting specifications", () => {
  checkPipelineCases([
    [`[{"$addFields":1}]`, "[]", "40272 $addFields specification stage must be an object, got int"],
    [
      `[{"$set":{"a":1,"a.b":2}}]`,
      "[]",
      "40176 Invalid $set :: caused by :: specification contains two conflicting paths. Cannot " +
        "specify both 'a.b' and 'a'",
    ],
    [
      `[{"$set":{"a.":1}}]`,
      "[]",
      "40353 Invalid $set :: caused by :: FieldPath must not end with a '.'.",
    ],
  ]);
});
