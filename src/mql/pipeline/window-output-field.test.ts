import assert from "node:assert/strict";
import { test } from "node:test";
import { parseExtendedJson } from "../../bson/extended-json.ts";
import { testContext } from "../../../test/support/pipeline-cases.ts";
import { skipYieldPoints } from "../steps.ts";
import { compileWindowOutputField } from "./window-output-field.ts";

const context = {
  ...testContext,
  compileInner: () => assert.fail("windows have no pipelines"),
};
const place = { sortBy: [{ path: "t", isDescending: false }], context };

/** Returns the result for each document, and the number of times an input was read. */
function run(spec: string, numbers: readonly number[]) {
  const output = compileWindowOutputField("a", parseExtendedJson(spec), place);
  let reads = 0;
  const steps = output.run({
    count: numbers.length,
    inputAt(index, input = 0) {
      reads++;
      return output.inputs[input]?.evaluate(new Map([["v", numbers[index] as number]]));
    },
    sortValues: numbers,
    isTied: () => false,
    windowOf: output.rule(numbers, numbers.length),
  });
  return { values: [...skipYieldPoints(steps)], reads };
}

test("compileWindowOutputField() accumulates incrementally while a window grows", () => {
  const numbers = Array.from({ length: 100 }, (_, at) => at);
  const growing = run(`{"$sum":"$v","window":{"documents":["unbounded","current"]}}`, numbers);
  assert.deepEqual(growing, { values: numbers.map((at) => (at * (at + 1)) / 2), reads: 100 });
  const sliding = run(`{"$push":"$v","window":{"documents":[-1,0]}}`, [0, 1, 2]);
  assert.deepEqual(sliding.values, [[0], [0, 1], [1, 2]]);
});

test("compileWindowOutputField() supports functions over whole partitions", () => {
  assert.deepEqual(run(`{"$shift":{"output":"$v","by":1}}`, [1, 2, 3]).values, [2, 3, null]);
});

test("$first and $last read one document of a window", () => {
  const spec = (name: string) => `{"${name}":{"$mod":[6,"$v"]},"window":{"documents":[-1,1]}}`;
  assert.deepEqual(run(spec("$last"), [0, 4, 5]), { values: [2, 1, 1], reads: 3 });
  assert.deepEqual(run(spec("$first"), [4, 5, 0]), { values: [2, 2, 1], reads: 3 });
});
