import assert from "node:assert/strict";
import { test } from "node:test";
import { finishSteps } from "../../../base/steps.ts";
import { findArrayItems } from "./json-items.ts";

const cases: readonly (readonly [string, readonly string[] | undefined])[] = [
  ["[]", []],
  [" [ ]\n", []],
  ["[1]", ["1"]],
  ['[{"a":[1,2]},{"b":"]},{\\""} , 5]', ['{"a":[1,2]}', '{"b":"]},{\\""} ', " 5"]],
  ["[1,]", ["1", ""]],
  ["[,]", ["", ""]],
  ['{"a":[1]}', undefined],
  ["", undefined],
  ["[1", undefined],
  ['["a]', undefined],
  ["[1] 2", undefined],
];

for (const [text, expected] of cases) {
  test(`findArrayItems() finds the items of ${JSON.stringify(text)}`, () => {
    const json = Buffer.from(text);
    const items = finishSteps(findArrayItems(json))?.map(({ start, end }) =>
      json.toString("utf8", start, end),
    );
    assert.deepEqual(items, expected);
  });
}
