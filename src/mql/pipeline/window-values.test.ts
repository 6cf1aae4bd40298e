import assert from "node:assert/strict";
import { test } from "node:test";
import { compileAccumulator } from "../expression/accumulators.ts";
import { testContext } from "../../../test/support/pipeline-cases.ts";
import { skipYieldPoints } from "../steps.ts";
import { createSlidingAccumulator } from "./sliding-values.ts";
import { accumulateWindows } from "./window-values.ts";

test("accumulateWindows() reads long windows once, however they move", () => {
  const count = 5000;
  const numbers = Array.from({ length: count }, (_, at) => at % 10);
  const windows = [
    (at: number) => [at, count] as const,
    (at: number) => [Math.max(0, at - 1000), at + 1] as const,
    (at: number) => [Math.max(0, at - 10), Math.min(count, at + 10)] as const,
  ];
  const source = {
    rule: compileAccumulator("$sum", "$v", testContext),
    createSliding: () => createSlidingAccumulator("$sum"),
  };
  for (const windowOf of windows) {
    let reads = 0;
    const inputAt = (at: number) => {
      reads++;
      return numbers[at];
    };
    const partition = { count, inputAt, sortValues: [], isTied: () => false, windowOf };
    const found = [...skipYieldPoints(accumulateWindows(source, partition))];
    for (let at = 0; at < count; at += 97) {
      const wanted = numbers.slice(...windowOf(at)).reduce((sum, each) => sum + each, 0);
      assert.equal(found[at], wanted);
    }
    assert.ok(reads < 30 * count);
  }
});
