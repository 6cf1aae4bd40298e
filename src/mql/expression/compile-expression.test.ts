import { test } from "node:test";
import { checkExpressionCases } from "./test-cases.ts";

test("compileExpression() makes documents and arrays", () => {
  const document = '{"a": {"b": 1}}';
  checkExpressionCases([
    ['["$a.b", "$nope", ["x"]]', document, '[1, null, ["x"]]'],
    ['{"x": "$a.b", "y": "$nope", "z": {"v": "$$REMOVE"}}', document, '{"x": 1, "z": {}}'],
    ["{}", document, "{}"],
    ['"text"', document, '"text"'],
  ]);
});

test("compileExpression() rejects invalid expressions", () => {
  checkExpressionCases([
    ['{"$foo": 1}', "{}", "168 Unrecognized expression '$foo'"],
    ['"$$x"', "{}", "17276 Use of undefined variable: x"],
    ['"$"', "{}", "16872 '$' by itself is not a valid FieldPath"],
    ['"$a..b"', "{}", "15998 FieldPath field names may not be empty strings."],
    [
      '{"$add": 1, "b": 2}',
      "{}",
      "15983 An object representing an expression must have exactly one field: { $add: 1, b: 2 }",
    ],
    [
      '{"a.b": 1}',
      "{}",
      "16412 FieldPath field names may not contain '.'. Consider using $getField or $setField.",
    ],
    ['{"$eq": [1]}', "{}", "16020 Expression $eq takes exactly 2 arguments. 1 were passed in."],
  ]);
});
