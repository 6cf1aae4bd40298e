import assert from "node:assert/strict";
import { test } from "node:test";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import {
  LARGE_VALUE_LENGTH,
  runAssertingPauses,
  runPipelineAssertingPauses,
} from "../../../test/support/paused-steps.ts";
import { makeCollation } from "../make-collation.ts";
import { computeYieldingIfSlow } from "../pauses.ts";
import { compileFilter } from "./compile-filter.ts";

const english = makeCollation(documentOf({ locale: "en" }));

test("a long $in is prepared with pauses, also between expressions", () => {
  for (const make of [Number, String, (at: number) => ({ at })]) {
    const $in = Array.from({ length: LARGE_VALUE_LENGTH }, (_, at) => make(at));
    const documents = [-1, LARGE_VALUE_LENGTH - 1, -2].map((at, n) =>
      encodeObject({ n, v: make(at) }),
    );
    const $or = [{ $expr: { $eq: ["$n", 9] } }, { v: { $in } }, { $expr: { $eq: ["$n", 0] } }];
    for (const collation of [undefined, english]) {
      assert.deepEqual(
        runPipelineAssertingPauses([{ $match: { $or } }], documents, collation),
        [0, 1],
      );
    }
  }
});

test("$lookup pauses while it prepares the values of a document", () => {
  const v = [null, ...Array.from({ length: 400 }, (_, at) => `${at} ${"x".repeat(1_000)}`)];
  const $lookup = { from: "o", localField: "v", foreignField: "w", as: "all" };
  const stages = [{ $lookup }, { $project: { n: { $size: "$all" } } }];
  assert.deepEqual(
    runPipelineAssertingPauses(stages, [encodeObject({ v, w: v[7] })], english),
    [1],
  );
});

test("a $in that is compiled inside of an interruptible call finishes", () => {
  const filter = documentOf({
    v: { $in: Array.from({ length: LARGE_VALUE_LENGTH }, (_, at) => at) },
  });
  const matches = (document: Buffer) => compileFilter(filter, { now: 0 }).matches(document);
  function* steps() {
    yield yield* computeYieldingIfSlow(matches, encodeObject({ v: 5 }));
  }
  assert.deepEqual(runAssertingPauses(steps(), "$in", 10 * LARGE_VALUE_LENGTH), [true]);
});
