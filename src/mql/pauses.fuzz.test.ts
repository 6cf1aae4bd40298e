import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { pipelineSourcesOf, testContext } from "../../test/support/pipeline-cases.ts";
import { bson } from "../../test/support/documents-fixture.ts";
import { isCronosError } from "../base/errors.ts";
import { cpuWorkMeter } from "../base/work-meter.ts";
import type { BsonArray, BsonDocument } from "../bson/types.ts";
import { encodeDocument } from "../bson/write.ts";
import { makeCollation } from "./make-collation.ts";
import { toEncodedDocument } from "./mql-document.ts";
import { UNYIELDING_WORK_UNITS_MAX, withYieldingEnabled } from "./pauses.ts";
import { compilePipeline } from "./pipeline/compile-pipeline.ts";
import { SubPipelineRunner } from "./pipeline/sub-pipeline-runner.ts";
import type { QueryContext } from "./query-context.ts";

/** This is about 12 ms of work, enough for an abandoned attempt and the work before it. */
const WORK_MAX = 4 * UNYIELDING_WORK_UNITS_MAX;
const LENGTH = 6_000;

const documents = Array.from({ length: 2 }, (_, id) => {
  const list = Array.from({ length: LENGTH }, (__, at) => (at * 7_919 + id) % 4_001);
  const fields = { _id: id, list, rows: list.map((n) => ({ n })), text: list.join("a, B") };
  return encodeDocument(bson(fields) as BsonDocument);
});

/**
 * Generates valid expressions of each type. Arrays contain numbers and roughly keep their length.
 */
const typed = fc.letrec<Record<"list" | "number" | "text", unknown>>((tie) => {
  const list = tie("list");
  const number = tie("number");
  const text = tie("text");
  const of = (name: string, ...parts: fc.Arbitrary<unknown>[]) => {
    return fc.tuple(...parts).map((operands) => ({ [name]: operands }));
  };
  const bodies = fc.constantFrom<unknown>(
    "$$this",
    { $mod: [{ $add: ["$$this", "$_id"] }, 977] },
    { $sum: { $map: { input: { $range: [0, 8] }, as: "x", in: { $max: ["$$x", "$$this"] } } } },
    { $indexOfArray: [{ $range: [0, 70] }, "$$this"] },
  );
  const loop = (make: (input: unknown, body: unknown) => unknown) => {
    return fc.tuple(list, bodies).map(([input, body]) => make(input, body));
  };
  const some = { maxDepth: 3, depthIdentifier: "expression" };
  return {
    list: fc.oneof(
      some,
      fc.constantFrom<unknown>("$list", "$rows.n", "$$ROOT.list", { $range: [0, 3 * LENGTH] }),
      loop((input, body) => ({ $map: { input, in: body } })),
      loop((input, body) => ({ $filter: { input, cond: { $gt: [body, 5] } } })),
      loop((input, body) => {
        return { $reduce: { input, initialValue: [], in: { $concatArrays: ["$$value", [body]] } } };
      }),
      ...["$setUnion", "$setDifference", "$setIntersection", "$concatArrays"].map((name) => {
        return of(name, list, list);
      }),
      list.map((input) => ({ $sortArray: { input, sortBy: -1 } })),
      list.map((input) => ({ $maxN: { input, n: LENGTH } })),
      fc.tuple(list, list).map((inputs) => {
        return { $map: { input: { $zip: { inputs } }, in: { $sum: "$$this" } } };
      }),
      text.map((each) => {
        return { $map: { input: { $split: [each, ","] }, in: { $strLenCP: "$$this" } } };
      }),
      of("$cond", number, list, list),
      fc.tuple(list, list).map(([x, y]) => {
        return { $let: { vars: { x }, in: { $setUnion: ["$$x", y] } } };
      }),
    ),
    number: fc.oneof(
      some,
      of("$size", list),
      of("$sum", list),
      of("$cmp", list, list),
      of("$add", number, number),
      of("$indexOfArray", list, number),
      of("$strcasecmp", text, text),
      of("$setEquals", list, list).map(($toInt) => ({ $toInt })),
      loop((input, body) => {
        return { $reduce: { input, initialValue: 0, in: { $add: ["$$value", body] } } };
      }),
    ),
    text: fc.oneof(
      some,
      fc.constant("$text"),
      of("$toUpper", text),
      of("$concat", text, text),
      text.map((input) => ({ $replaceAll: { input, find: "a", replacement: "bb" } })),
      text.map((input) => ({ $trim: { input, chars: "0123456789a, B" } })),
    ),
  };
});

const moderate = { $setUnion: [{ $range: ["$list", { $add: ["$list", 600] }] }] };
const unwound = [{ $project: { list: 1 } }, { $unwind: "$list" }];
const windowed = (output: unknown) => ({ $setWindowFields: { sortBy: { list: 1 }, output } });
const graph = { from: "o", connectFromField: "next", connectToField: "_id", as: "found" };

const pipelines = fc.tuple(typed.list, typed.number).chain(([list, number]) => {
  return fc.constantFrom<readonly unknown[]>(
    [{ $project: { a: list, "b.c": number } }],
    [{ $set: { a: list } }],
    [{ $set: { "rows.a": { $add: ["$_id", 1] }, b: number } }, { $unset: "rows.n" }],
    [{ $redact: { $cond: [{ $eq: ["$n", 5] }, "$$PRUNE", "$$DESCEND"] } }],
    [{ $match: { $expr: { $gte: [number, 0] } } }],
    [{ $replaceWith: { a: list } }, { $unwind: "$a" }, { $sortByCount: "$a" }],
    [{ $redact: { $cond: [{ $gt: [number, -2] }, "$$KEEP", "$$PRUNE"] } }],
    [{ $group: { _id: number, a: { $push: list }, n: { $sum: number } } }],
    [{ $bucketAuto: { groupBy: number, buckets: 2, output: { a: { $last: list } } } }],
    [{ $facet: { a: [{ $project: { a: list } }], b: [...unwound, { $sort: { list: 1 } }] } }],
    [{ $setWindowFields: { partitionBy: number, output: { a: { $push: list } } } }],
    [...unwound, windowed({ a: { $avg: "$list" }, b: { $covariancePop: ["$list", "$_id"] } })],
    [...unwound, windowed({ a: { $max: "$list", window: { documents: [-30, 0] } } })],
    // Many documents, none of which is expensive alone.
    [{ $limit: 1 }, ...unwound, { $limit: 60 }, { $set: { a: { $size: moderate } } }],
    [{ $project: { n: { $multiply: ["$_id", LENGTH] } } }, densified(), { $count: "n" }],
    [{ $graphLookup: { ...graph, startWith: list, maxDepth: 1 } }],
    [{ $lookup: { from: "o", let: { n: number }, pipeline: [{ $set: { n: "$$n" } }], as: "a" } }],
  );
});

function densified(): unknown {
  return { $densify: { field: "n", range: { step: 1, bounds: "full" } } };
}

interface Outcome {
  readonly results: readonly Buffer[] | string;
  /** The largest amount of work between two pauses. */
  readonly work: number;
}

/** `onPause` is called wherever a real consumer would check the clock. */
function run(stages: readonly unknown[], context: QueryContext, onPause = () => {}): Outcome {
  const sources = pipelineSourcesOf({ o: `[{"_id":1,"next":2},{"_id":2,"next":[1,3]}]` }, context);
  const results: Buffer[] = [];
  let most = 0;
  let last = cpuWorkMeter.done;
  const pause = (): void => {
    most = Math.max(most, cpuWorkMeter.done - last);
    last = cpuWorkMeter.done;
    onPause();
  };
  try {
    const compiled = compilePipeline(bson(stages) as BsonArray, context);
    const pipeline = new SubPipelineRunner(compiled, context);
    for (const step of pipeline.runOn(documents, sources)) {
      if (step === undefined) pause();
      else results.push(toEncodedDocument(step));
    }
  } catch (error) {
    assert.ok(isCronosError(error), error as Error);
    return { results: error.message, work: most };
  }
  pause();
  return { results, work: most };
}

test("pipelines pause after little work, and pauses change no result", () => {
  fc.assert(
    fc.property(pipelines, (stages) => {
      const paused = withYieldingEnabled(undefined, () => run(stages, testContext));
      assert.ok(paused.work <= WORK_MAX, `${paused.work} units without a pause`);
      assert.notEqual(typeof paused.results, "string", String(paused.results));
      assert.deepEqual(paused.results, run(stages, testContext).results);
    }),
    { numRuns: 20 },
  );
});

test("only a few $rand and collation calls run between two pauses", () => {
  // These counts do not depend on what the operators report to the meter.
  let calls = 0;
  let most = 0;
  const collation = makeCollation(new Map([["locale", "en"]]));
  assert.ok(collation);
  const context: QueryContext = {
    now: 0,
    random: () => ++calls / 2 ** 32,
    collation: {
      options: collation.options,
      compareText: (a, b) => (calls++, a < b ? -1 : Number(a > b)),
      foldText: (text) => (calls++, text),
    },
  };
  const words = { $split: [{ $concat: Array.from({ length: 12 }, () => "$text") }, ","] };
  const inner = { $map: { input: { $range: [0, 20] }, in: { $rand: {} } } };
  const expressions = [
    { $size: { $map: { input: "$list", in: inner } } },
    { $size: { $sortArray: { input: words, sortBy: 1 } } },
    { $size: { $setUnion: [words] } },
    { $in: ["none", words] },
    { $max: words },
  ];
  const onPause = () => {
    most = Math.max(most, calls);
    calls = 0;
  };
  for (const a of expressions) {
    const stages = [{ $limit: 1 }, { $project: { a } }];
    assert.equal(
      withYieldingEnabled(undefined, () => run(stages, context, onPause)).results.length,
      1,
    );
    assert.ok(most <= UNYIELDING_WORK_UNITS_MAX, `${most} calls in ${Object.keys(a)}`);
  }
});
