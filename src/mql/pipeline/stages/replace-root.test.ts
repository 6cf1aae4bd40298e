import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

test("$replaceRoot and $replaceWith replace each document with a computed one", () => {
  checkPipelineCases([
    [`[{"$replaceRoot":{"newRoot":"$a"}}]`, `[{"_id":1,"a":{"b":2}}]`, `[{"b":2}]`],
    [
      `[{"$replaceWith":{"$mergeObjects":[{"x":0},"$a"]}}]`,
      `[{"_id":1,"a":{"b":2}},{"_id":2}]`,
      `[{"x":0,"b":2},{"x":0}]`,
    ],
    [
      `[{"$replaceRoot":{"newRoot":"$a"}}]`,
      `[{"a":1}]`,
      "40228 'newRoot' expression  must evaluate to an object, but resulting value was: 1. Type " +
        "of resulting value: 'int'. Input document: { a: 1 }",
    ],
    [`[{"$replaceRoot":{}}]`, "[]", "40231 no newRoot specified for the $replaceRoot stage"],
  ]);
});
