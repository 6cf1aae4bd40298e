import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../../base/steps.ts";
import { indentJson } from "./indent-json.ts";

test("indentJson() keeps strings and empty lists as they are", () => {
  const text = finishSteps(indentJson(['{"a":[1,{"b":"{,}"}],"c":[', '],"d":{}}\n']));
  const expected = [
    "{",
    '    "a": [',
    "        1,",
    "        {",
    '            "b": "{,}"',
    "        }",
    "    ],",
    '    "c": [],',
    '    "d": {}',
    "}",
  ];
  assert.equal(text, `${expected.join("\n")}\n`);
});

test("indentJson() pauses within a long piece", () => {
  const rows = Array.from({ length: 20_000 }, (_, n) => [n, "é😀"]);
  const steps = indentJson([JSON.stringify(rows)]);
  let pauses = 0;
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) pauses++;
  assert.ok(pauses > 20, `${pauses} pauses`);
  assert.equal(step.value.toString(), `${JSON.stringify(rows, undefined, 4)}\n`);
});
