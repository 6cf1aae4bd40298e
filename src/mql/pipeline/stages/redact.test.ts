import { test } from "node:test";
import { checkPipelineCases } from "../../../../test/support/pipeline-cases.ts";

test("$redact evaluates its expression for each subdocument", () => {
  const condition = `{"$cond":[{"$eq":["$l",5]},"$$PRUNE","$$DESCEND"]}`;
  checkPipelineCases([
    [
      `[{"$redact":${condition}}]`,
      `[{"l":1,"a":{"l":5,"x":1},"b":[{"l":5},{"l":2,"c":{"l":5}},7],"d":{"x":1}},{"l":5}]`,
      `[{"l":1,"b":[{"l":2},7],"d":{"x":1}}]`,
    ],
    [`[{"$redact":"$$KEEP"}]`, `[{"a":1}]`, `[{"a":1}]`],
    [
      `[{"$redact":{"$cond":[{"$eq":["$$ROOT.x","$x"]},"$$DESCEND","$$PRUNE"]}}]`,
      `[{"x":1,"a":{"x":1},"b":{"x":2}}]`,
      `[{"x":1,"a":{"x":1}}]`,
    ],
    [
      `[{"$redact":"$a"}]`,
      `[{"a":1}]`,
      "17053 $redact's expression should not return anything aside from the variables $$KEEP, " +
        "$$DESCEND, and $$PRUNE, but returned int",
    ],
  ]);
});
