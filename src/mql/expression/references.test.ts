import { test } from "node:test";
import { Timestamp } from "../../bson/types.ts";
import { checkExpressionCases } from "./test-cases.ts";

test("compileFieldOrVariableRef() reads fields, also in the documents of arrays", () => {
  const document = '{"a": {"b": 1}, "c": [{"d": 1}, 5, {"e": 2}, [{"d": 3}], {"d": {"f": 4}}]}';
  checkExpressionCases([
    ['"$a.b"', document, "1"],
    ['"$a"', document, '{"b": 1}'],
    ['"$nope"', document, "missing"],
    ['"$a.b.c"', document, "missing"],
    ['"$c.d"', document, '[1, {"f": 4}]'],
    ['"$c.d.f"', document, "[4]"],
    ['"$c.0"', document, "[]"],
    ['"$$ROOT.a.b"', document, "1"],
    ['"$$CURRENT"', '{"a": 1.0}', '{"a": 1.0}'],
    ['"text"', document, '"text"'],
    ['["$a.b", "$nope"]', document, "[1, null]"],
    ['{"x": "$a.b", "y": "$nope", "z": {"v": "$$REMOVE"}}', document, '{"x": 1, "z": {}}'],
    ['{"$literal": "$a"}', document, '"$a"'],
    ['"$$NOW"', "{}", '{"$date": "2024-02-29T00:00:00Z"}'],
  ]);
});

test("compileFieldOrVariableRef() reads the variables of the query", () => {
  const variables = new Map([["limit", 5]]);
  checkExpressionCases([['{"$gt": ["$a", "$$limit"]}', '{"a": 6}', "true"]], { variables });
  const clusterTime = new Timestamp(9, 1);
  const expected = '{"$timestamp": {"t": 9, "i": 1}}';
  checkExpressionCases([['"$$CLUSTER_TIME"', "{}", expected]], { clusterTime });
});
