import assert from "node:assert/strict";
import { test } from "node:test";
import { minutelySeries, TestEvaluator } from "../../test/support/promql-evaluation.ts";
import type { Evaluation } from "./evaluate.ts";
import { labelValue, METRIC_NAME, withoutLabel } from "./labels.ts";
import { SLICE_WORK } from "./run/scope.ts";

const NOW = 240_000;
const everyMinute = { start: 0, end: NOW, stepMs: 60_000 };
const data = [
  minutelySeries("c_total", [0, 60, 120, 180, 240]),
  minutelySeries("g{x='3'}", [NaN, NaN, NaN, NaN, NaN]),
  minutelySeries("g{x='1'}", [1, 4, 8, 2, 5]),
  minutelySeries("g{x='2'}", [7, 7, 7, 7, 7]),
  minutelySeries("info{x='1',y='z'}", [1]),
  minutelySeries("old", [1, 2, "stale"]),
  minutelySeries("new", [null, null, null, 4, 5]),
  minutelySeries("wide", [1e100, 1, -1e100]),
  minutelySeries("h{le='+Inf'}", [8]),
  minutelySeries("h{le='10'}", [6]),
  minutelySeries("h{le='2'}", [2]),
  { ...minutelySeries("d", [5, 5, 9, 3, 6]), isDelta: true },
];

function format(result: Evaluation): string {
  if ("value" in result) return String(result.value);
  const lines = result.series.map(({ labels, values }) => {
    const pairs = withoutLabel(labels, METRIC_NAME).map((pair) => pair.join("="));
    return `${labelValue(labels, METRIC_NAME)}{${pairs.join(",")}} ${values.join(" ")}`;
  });
  return lines.join("; ");
}

const instantCases: Record<string, Record<string, string>> = {
  "follows the precedence of operators": {
    "-2^2": "-4",
    "2^3^2 - 8/2/2": "510",
    "1 < bool 1 + 1": "1",
    "1^NaN": "1",
    "c_total + c_total offset 1m": "{} 420",
  },
  "selects the newest sample within five minutes, unless it is stale": {
    old: "",
    "old offset 3m": "old{} 2",
    "info @ 299.999": "info{x=1,y=z} 1",
    "info @ 300": "",
    "timestamp(c_total offset 30s)": "{} 180",
    "timestamp(-c_total offset 30s)": "{} 240",
    "c_total[2m]": "c_total{} 180 240",
    "old[1h]": "old{} 1 2",
    "c_total[1m*2:50s]": "c_total{} 120 180",
    "absent(old{x='1',y=~'2'})": "{x=1} 1",
    "absent_over_time(old[1h])": "",
  },
  "computes functions of windows": {
    "rate(c_total[3m])": "{} 1",
    "rate(c_total[1m])": "",
    "increase(c_total[1h])": "{} 240",
    "delta(c_total[1h])": "{} 270",
    "increase(g{x='1'}[4m])": "{x=1} 12",
    "resets(g[5m])": "{x=1} 1; {x=2} 0; {x=3} 0",
    "changes(g[5m])": "{x=1} 4; {x=2} 0; {x=3} 0",
    "predict_linear(c_total[3m] offset 1m, 10)": "{} 250",
    "stdvar_over_time(c_total[2m])": "{} 900",
    "quantile_over_time(0.25, c_total[2m])": "{} 195",
    "first_over_time(c_total[2m])": "c_total{} 180",
    "sum_over_time(wide[5m])": "{} 1",
    "avg_over_time(vector(1e308)[5m:])": "{} 1e+308",
  },
  "adds up the samples of a delta series": {
    "increase(d[3m])": "{} 18",
    "increase(d[1m])": "{} 6",
    "rate(d[3m])": "{} 0.1",
    "irate(d[3m])": "{} 0.1",
    "resets(d[5m])": "{} 0",
  },
  "aggregates and sorts, with NaN last": {
    "sum(g)": "{} NaN",
    "max without (x) (g)": "{} 7",
    "avg(g > 0)": "{} 6",
    "stddev(g > 0)": "{} 1",
    "bottomk(1, g)": "g{x=1} 5",
    "sort_desc(g)": "g{x=2} 7; g{x=1} 5; g{x=3} NaN",
    "count_values('v', g % 2)": "{v=1} 2; {v=NaN} 1",
    "scalar(g > 0)": "NaN",
  },
  "matches vectors": {
    "6 < g": "g{x=2} 7",
    "g + ignoring(y) info": "{x=1} 6",
    "g * on(x) group_left(y) info": "{x=1,y=z} 5",
    "info < on(x) group_right g": "g{x=1} 1",
    "g and on(x) info": "g{x=1} 5",
    "g > 0 unless on(x) info": "g{x=2} 7",
    "info or on(x) g > 0": "g{x=2} 7; info{x=1,y=z} 1",
    "old + on() g": "",
  },
  "computes labels, dates and histograms": {
    "label_replace(info, 'x', '${1}$n$$$2', 'y', '(?P<n>.)')": "info{x=zz$,y=z} 1",
    "label_replace(info, 'x', '', 'y', '')": "info{x=1,y=z} 1",
    "label_join(info, 'x', '-', 'y', 'x')": "info{x=z-1,y=z} 1",
    "minute()": "{} 4",
    "days_in_month(vector(1709164800))": "{} 29",
    "round(vector(-2.5))": "{} -2",
    "clamp(g, 2, 1)": "",
    "histogram_quantile(0.5, h)": "{} 6",
    "histogram_quantile(0.99, h)": "{} 10",
    "histogram_quantile(0.5, h < 8)": "{} NaN",
    "histogram_fraction(1, 6, h)": "{} 0.375",
  },
};

for (const [rule, cases] of Object.entries(instantCases)) {
  test(`evaluatePromql() ${rule}`, async () => {
    for (const [query, expected] of Object.entries(cases)) {
      const actual = format(await new TestEvaluator(data).evaluate(query, NOW));
      assert.deepEqual([query, actual], [query, expected]);
    }
  });
}

test("evaluatePromql() decides at each step, and merges series that follow each other", async () => {
  const cases = {
    "topk(1, g)": "g{x=1} 8; g{x=2} 7 7 7 7",
    "-{__name__=~'old|new'}": "{} -1 -2 -4 -5",
    "c_total + (old or new)": "{} 1 62 184 245",
    "sum_over_time((-old or -new)[5m:])": "{} -1 -3 -3 -7 -12",
    "count_over_time(c_total[range() - step()] @ end())": "{} 3 3 3 3 3",
    [`1${"+1".repeat(255)}`]: "{} 256 256 256 256 256",
  };
  for (const [query, expected] of Object.entries(cases)) {
    assert.equal(format(await new TestEvaluator(data).evaluate(query, everyMinute)), expected);
  }
});

test("evaluatePromql() refuses ambiguous and oversized results, and releases everything", async () => {
  const cases = {
    "sum(-{__name__=~'old|wide'})": /same labelset/,
    "info + on() g": /duplicate series for the match group \{\} on the right/,
    "g + on() info": /many-to-one matching must be explicit/,
    "g + on() group_left(x) info": /must ensure unique matches/,
    "topk(NaN, g)": /Parameter value is NaN/,
    "g[1m]": /range query is a range vector/,
    "rate(g[step() - 1m])": /duration is 0 seconds/,
    "rate(g[1y:1ms])": /steps of 1 ms: expected at most/,
    [`label_join(g, 'x', '${"-".repeat(40_000)}', 'x', 'x', 'x')`]: /80003 characters/,
  };
  for (const [query, message] of Object.entries(cases)) {
    const evaluator = new TestEvaluator(data);
    await assert.rejects(evaluator.evaluate(query, everyMinute), message);
    assert.deepEqual([evaluator.heldBytes, evaluator.openScans], [0, 0]);
  }
});

test("evaluatePromql() annotates likely mistakes once", async () => {
  const cases = {
    "rate(g[5m])": /^PromQL info: metric might not be a counter.*"g" \(1:6\)$/,
    "rate(d[5m]) + rate(c_total[5m])": /^$/,
    "quantile(2, g)": /^PromQL warning: quantile .* got 2 \(1:10\)$/,
    "histogram_quantile(1, g)": /^PromQL warning: bucket label "le" is missing.*$/,
    "histogram_quantile(1, h % 7)": /^PromQL info: .* monotonicity.*$/,
    "sort(g)": /^PromQL warning: sort is ineffective.*$/,
  };
  for (const [query, expected] of Object.entries(cases)) {
    const { warnings, infos } = await new TestEvaluator(data).evaluate(query, everyMinute);
    assert.match([...warnings, ...infos].join("\n"), expected);
  }
});

test("evaluatePromql() aggregates many series in the memory that one needs", async () => {
  const many = Array.from({ length: 50 }, (_, at) => minutelySeries(`a{x='${at}'}`, [1, 2, 3]));
  const [one, all] = [new TestEvaluator(many.slice(0, 1)), new TestEvaluator(many)];
  for (const each of [one, all])
    await each.evaluate("sum(max_over_time(rate(a[5m])[5m:]) * 2)", everyMinute);
  assert.equal(all.peakBytes, one.peakBytes);
});

test("evaluatePromql() stops a subquery at the limits of memory and time", async () => {
  for (const limit of ["bytesMax", "workMax"] as const) {
    const evaluator = new TestEvaluator(data);
    evaluator[limit] = 20_000;
    await assert.rejects(evaluator.evaluate("sum(rate(g[1d:1s]))", NOW), /No memory|No time/);
    assert.deepEqual([evaluator.heldBytes, evaluator.openScans], [0, 0]);
  }
});

test("evaluatePromql() pauses inside a long window", async () => {
  const saw = "vector(time() % 10000)[20000:1]";
  const cases = {
    [`avg_over_time(${saw})`]: "{} 4999.5",
    [`quantile_over_time(0.5, ${saw})`]: "{} 4999.5",
    [`min_over_time(${saw})`]: "{} 0",
    [`resets(${saw})`]: "{} 1",
    [`changes(${saw})`]: "{} 19999",
  };
  for (const [query, expected] of Object.entries(cases)) {
    const evaluator = new TestEvaluator([]);
    assert.equal(format(await evaluator.evaluate(query, 19_999_000)), expected);
    assert.ok(evaluator.largestWork <= 2 * SLICE_WORK);
  }
});
