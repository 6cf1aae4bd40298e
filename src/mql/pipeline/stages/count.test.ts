import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

test("$count counts documents, and returns nothing for empty input", () => {
  checkPipelineCases([
    [`[{"$count":"n"}]`, `[{"a":1},{"a":2}]`, `[{"n":2}]`],
    [`[{"$match":{"a":5}},{"$count":"n"}]`, `[{"a":1},{"a":2}]`, `[]`],
    [`[{"$count":""}]`, "[]", "40157 the count field must be a non-empty string"],
    [`[{"$count":1}]`, "[]", "40156 the count field must be a non-empty string"],
    [`[{"$count":"$a"}]`, "[]", "40158 the count field cannot be a $-prefixed path"],
    [`[{"$count":"a.b"}]`, "[]", "40160 the count field cannot contain '.'"],
  ]);
});
