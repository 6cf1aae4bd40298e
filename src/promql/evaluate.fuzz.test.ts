import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { minutelySeries, TestEvaluator } from "../../test/support/promql-evaluation.ts";
import { isCronosError } from "../base/errors.ts";
import type { Evaluation } from "./evaluate.ts";
import { formatLabels } from "./labels.ts";

const oneOf = (words: string) => fc.constantFrom(...words.split(" "));

/** A template tag that joins random pieces of text. */
function text(fixed: TemplateStringsArray, ...parts: fc.Arbitrary<string>[]): fc.Arbitrary<string> {
  return fc.tuple(...parts).map((values) => String.raw(fixed, ...values));
}

const selector = oneOf('a b a{x="1"} b{le="1"} {x="1"} {x="2",le="1"}');
const modifier = fc.constantFrom("", "", "offset 1m", "offset -90s", "@ 200");
const labels = oneOf("() (x) (le) (x,le) (__name__,x)");
const matching = text`${oneOf("on ignoring")} ${labels}`;
const operator = oneOf("+ - * > <= != >bool");
const windowFunction = fc.oneof(
  oneOf("rate increase irate delta idelta deriv resets changes"),
  text`${oneOf("sum avg min max count first last stddev absent")}_over_time`,
);

function vectors(depth: number): fc.Arbitrary<string> {
  if (depth === 0) return text`${selector} ${modifier}`;
  const vector = vectors(depth - 1);
  const scalar = fc.oneof(oneOf("0.5 1 2 (time()/60%3)"), text`scalar(${vector})`);
  const range = text`${fc.oneof(text`${selector}[3m]`, text`(${vector})[3m:1m]`)} ${modifier}`;
  const grouping = text`${oneOf("by without")} ${labels}`;
  const group = fc.constantFrom("", "group_left()", "group_right(y)", "group_left(y)");
  return fc.oneof(
    vector,
    text`${windowFunction}(${range})`,
    text`quantile_over_time(${scalar}, ${range})`,
    text`predict_linear(${range}, ${scalar})`,
    text`${oneOf("abs - timestamp absent sort")}(${vector})`,
    text`${oneOf("sum avg min max count group")} ${grouping} (${vector})`,
    text`${oneOf("topk bottomk quantile")} ${grouping} (${scalar}, ${vector})`,
    text`count_values ${grouping} ("${oneOf("y __name__")}", ${vector})`,
    text`histogram_quantile(${scalar}, ${vector})`,
    text`label_replace(${vector}, "${oneOf("x y __name__")}", "$1", "le", "(.).*")`,
    text`(${vector}) ${operator} ${scalar}`,
    text`(${vector}) ${operator} (${vector})`,
    text`(${vector}) ${operator} ${matching} ${group} (${vector})`,
    text`(${vector}) ${oneOf("and or unless")} ${matching} (${vector})`,
  );
}

const names = ["a", "b"].flatMap((name) => {
  return ['{x="1",le="1"}', '{x="1",le="+Inf"}', '{x="2",le="1"}'].map((rest) => name + rest);
});
const sample = fc.constantFrom<number | "stale" | null>(
  null,
  "stale",
  NaN,
  Infinity,
  1,
  2,
  3,
  5,
  8,
);
/** Series start and end at different times, so that equal label sets do not always collide. */
const samples = fc.tuple(fc.nat(6), fc.array(sample, { maxLength: 6 })).map(([start, values]) => {
  return [...new Array<null>(start).fill(null), ...values, "stale" as const];
});
const data = fc.tuple(...names.map((name) => samples.map((each) => minutelySeries(name, each))));

/** Returns a line per sample, or undefined if the data makes the query invalid. */
async function linesOf(evaluation: Promise<Evaluation>): Promise<string[] | undefined> {
  try {
    const result = await evaluation;
    assert.ok("series" in result);
    const distinct = new Set(result.series.map((series) => formatLabels(series.labels)));
    assert.equal(distinct.size, result.series.length);
    return result.series.flatMap((series) => {
      const name = formatLabels(series.labels);
      return Array.from(series.values, (value, at) => `${name} ${series.times[at]} ${value}`);
    });
  } catch (error) {
    if (isCronosError(error, "INVALID_ARGUMENT")) return undefined;
    throw error;
  }
}

test("evaluatePromql() gives the same samples for a range as for each of its steps", async () => {
  const range = { start: 30_000, end: 570_000, stepMs: 90_000 };
  await fc.assert(
    fc.asyncProperty(vectors(2), data, async (query, series) => {
      const evaluator = new TestEvaluator(series);
      const instants: (string[] | undefined)[] = [];
      for (let time = range.start; time <= range.end; time += range.stepMs) {
        instants.push(await linesOf(evaluator.evaluate(query, time)));
      }
      const expected = instants.every((lines) => lines !== undefined)
        ? instants.flat().sort()
        : undefined;
      assert.deepEqual((await linesOf(evaluator.evaluate(query, range)))?.sort(), expected);
    }),
    { numRuns: 100 },
  );
});

test("topk() and quantile() agree with sorting", async () => {
  const lists = fc.array(fc.nat(20), { minLength: 1, maxLength: 30, size: "max" });
  await fc.assert(
    fc.asyncProperty(lists, fc.nat(16), async (values, k) => {
      const evaluator = new TestEvaluator(
        values.map((each, at) => minutelySeries(`a{x="${at}"}`, [each])),
      );
      const valuesOf = async (query: string) => {
        const result = await evaluator.evaluate(query, 0);
        return "series" in result && result.series.map((series) => series.values[0]);
      };
      const sorted = values.toSorted((a, b) => a - b);
      assert.deepEqual(await valuesOf(`topk(${k}, a)`), sorted.toReversed().slice(0, k));
      const rank = (k / 16) * (values.length - 1);
      const [below = 0, above = 0] = sorted.slice(Math.floor(rank));
      assert.deepEqual(await valuesOf(`quantile(${k / 16}, a)`), [
        below + (above - below) * (rank % 1),
      ]);
    }),
    { numRuns: 30 },
  );
});
