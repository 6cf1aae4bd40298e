import assert from "node:assert/strict";
import { test } from "node:test";
import { runCountingSteps } from "../../../../test/support/count-steps.ts";
import { filterIdsInSteps, intersectIdsInSteps, subtractIdsInSteps } from "./series-id-steps.ts";
import { IDS_PER_STEP } from "./series-ids.ts";

const multiples = (of: number, end: number): Uint32Array =>
  Uint32Array.from({ length: Math.ceil(end / of) }, (_, i) => i * of);

test("ids are intersected, subtracted and filtered in steps that grow with their number", () => {
  for (const end of [0, 100, 12 * IDS_PER_STEP + 1]) {
    for (const other of [1, 3, 1_000]) {
      const [a, b] = [multiples(2, end), multiples(other, end)];
      const isInB = (id: number): boolean => id % other === 0;
      for (const [steps, expected, visited] of [
        [intersectIdsInSteps(a, b), a.filter(isInB), Math.min(a.length, b.length)],
        [subtractIdsInSteps(a, b), a.filter((id) => !isInB(id)), a.length],
        [filterIdsInSteps(a, isInB), a.filter(isInB), a.length],
      ] as const) {
        const run = runCountingSteps(steps);
        assert.deepEqual(run.result, expected);
        if (visited <= IDS_PER_STEP) assert.equal(run.steps, 1);
        else assert.ok(run.steps >= visited / IDS_PER_STEP);
      }
    }
  }
});
