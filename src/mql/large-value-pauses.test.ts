import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, documentOf } from "../../test/support/documents-fixture.ts";
import { testContext } from "../../test/support/pipeline-cases.ts";
import { workMeter } from "../base/work-meter.ts";
import type { BsonArray, BsonDocument } from "../bson/types.ts";
import { encodeDocument } from "../bson/write.ts";
import { compareInSteps } from "./compare-large.ts";
import { distinctEntries } from "./distinct-entries.ts";
import { compileFilter, filterOf } from "./filter/compile-filter.ts";
import { makeCollation } from "./make-collation.ts";
import { fieldOf } from "./mql-document.ts";
import { ATTEMPT_WORK, completed, TURN_WORK, withPauses } from "./pauses.ts";
import { compilePipeline } from "./pipeline/compile-pipeline.ts";
import { groupKey, keyInSteps } from "./pipeline/group-key.ts";
import { InnerPipeline } from "./pipeline/inner-pipeline.ts";
import type { PipelineSources } from "./pipeline/pipeline.ts";
import { matching } from "./pipeline/stages/match.ts";
import type { Steps } from "./steps.ts";
import { valuesAt } from "./values-at.ts";

const LENGTH = 40_000;
/** An abandoned attempt, and one pass that allocates nothing, such as measuring the memory. */
const WORK_MAX = ATTEMPT_WORK + 2 * TURN_WORK + LENGTH;

function paused<T>(steps: Steps<T>, name: string, workMax = WORK_MAX): readonly T[] {
  const results: T[] = [];
  let last = workMeter.done;
  const pause = (): void => {
    assert.ok(workMeter.done - last <= workMax, `${workMeter.done - last} units in ${name}`);
    last = workMeter.done;
  };
  withPauses(undefined, () => {
    for (const step of steps) {
      if (step === undefined) pause();
      else results.push(step);
    }
  });
  pause();
  return results;
}

const numbers = Array.from({ length: LENGTH }, (_, at) => at);
const fields = Object.fromEntries(numbers.map((at) => [`f${at}`, at]));

/** Values that differ only at their end, and the locale of their collation. */
const shapes: readonly (readonly [string, (end: number) => unknown, string])[] = [
  ["a long array", (end) => ({ list: [...numbers, end] }), "simple"],
  ["a document with many fields", (end) => ({ ...fields, end }), "simple"],
  ["many collated strings", (end) => ({ list: [...numbers.map(String), end] }), "en"],
  ["a long collated string", (end) => "café ".repeat(LENGTH) + end, "en"],
];

const ofAll = (n: unknown) => [{ $group: { _id: 0, all: { $push: "$v" } } }, { $project: { n } }];
const joined = { $lookup: { from: "o", localField: "v", foreignField: "v", as: "all" } };
const sized = { $project: { n: { $size: "$all" } } };

/** Pipelines for values that end in 2, 1 and 2, and the field n of their results. */
const cases: readonly (readonly [readonly unknown[], readonly unknown[]])[] = [
  [[{ $group: { _id: "$v", n: { $sum: 1 } } }, { $project: { _id: 0 } }], [2, 1]],
  [[{ $group: { _id: 0, all: { $addToSet: "$v" } } }, sized], [2]],
  [[{ $group: { _id: 0, m: { $min: { v: "$v", n: "$n" } } } }, { $project: { n: "$m.n" } }], [1]],
  [[{ $group: { _id: 0, n: { $top: { sortBy: { v: 1 }, output: "$n" } } } }], [1]],
  [ofAll({ $cmp: [{ $first: "$all" }, { $arrayElemAt: ["$all", 1] }] }), [1]],
  [ofAll({ $in: [{ $first: "$all" }, { $slice: ["$all", -2] }] }), [true]],
  [ofAll({ $size: { $setUnion: ["$all"] } }), [2]],
  [[{ $sort: { v: 1 } }], [1, 0, 2]],
  [[{ $limit: 1 }, joined, sized], [2]],
];

for (const [name, make, locale] of shapes) {
  test(`queries pause inside of ${name}`, () => {
    const collation = makeCollation(documentOf({ locale }));
    const context = { ...testContext, collation };
    const documents = [2, 1, 2].map((end, n) => encodeDocument(documentOf({ n, v: make(end) })));
    const sources: PipelineSources = {
      find: (_, filter) => (filter ? matching(documents, filterOf(filter, context)) : documents),
    };
    for (const [stages, expected] of cases) {
      const compiled = compilePipeline(bson(stages) as BsonArray, context);
      const steps = new InnerPipeline(compiled, context).runOn(documents, sources);
      const shown = JSON.stringify(stages);
      assert.deepEqual(paused(steps, shown).map((each) => fieldOf(each, "n")), expected, shown);
    }
    const entries = paused(distinctEntries(documents, "v", collation), "distinct");
    assert.equal(new Set(entries.map(({ key }) => key)).size, 2);
    const value = bson(make(1));
    assert.ok(completed(keyInSteps(value, collation)) === groupKey(value, collation));
  });
}

test("compareInSteps() pauses in a common prefix, and finds the difference behind it", () => {
  const ends = [{}, { b: 1 }, { b: 2 }, { c: 0 }, { a: "text" }];
  const values = ends.map((end) => bson({ numbers, ...end }));
  for (const [at, a] of values.entries()) {
    for (const [other, b] of values.entries()) {
      paused(compareInSteps(a, b), "compareInSteps", 2 * TURN_WORK);
      assert.equal(Math.sign(completed(compareInSteps(a, b))), Math.sign(at - other));
    }
  }
});

test("$sort and distinct pause between the elements of a long array", () => {
  const documents = [0, 1].map((n) => {
    return encodeDocument(documentOf({ n, rows: numbers.map((at) => ({ a: at + n })) }));
  });
  const compiled = compilePipeline(bson([{ $sort: { "rows.a": -1 } }]) as BsonArray, testContext);
  const steps = new InnerPipeline(compiled, testContext).runOn(documents, { find: () => [] });
  assert.deepEqual(paused(steps, "$sort").map((each) => fieldOf(each, "n")), [1, 0]);
  for (const path of ["rows.a", "rows.7"]) {
    const found = paused(distinctEntries(documents, path, undefined), path);
    assert.deepEqual(found.map(({ value }) => value), documents.flatMap((d) => valuesAt(d, path)));
  }
});

test("a filter reads a large value only up to the first difference", () => {
  const document = encodeDocument(documentOf({ v: fields }));
  for (const [v, expected, workMax] of [
    [{ f0: 0 }, false, 100],
    [{ $gt: { f0: 0 } }, true, 100],
    [{ $in: [{ f0: 1 }, { f0: 0 }, 5] }, false, 100],
    [fields, true, LENGTH + 100],
    [{ $in: [{ f0: 1 }, fields, { f0: 0 }, [1]] }, true, LENGTH + 100],
  ] as const) {
    const { matches } = compileFilter(bson({ v }) as BsonDocument, testContext);
    const before = workMeter.done;
    assert.equal(matches(document), expected);
    assert.ok(workMeter.done - before <= workMax, `${workMeter.done - before} units`);
  }
});
