import assert from "node:assert/strict";
import { test } from "node:test";
import { MemorySelectData } from "../../test/support/influxql/memory-data.ts";
import { runQuery, testSelectContext } from "../../test/support/influxql/select-testing.ts";
import {
  firstOccurrenceIndexes,
  median,
  mostFrequentValue,
  percentileIndex,
  standardDeviation,
} from "./functions/order-statistics.ts";
import type { FieldValue } from "./functions/point-stream-transform.ts";
import { unstableSortIndexes } from "./functions/unstable-sort.ts";
import { runWithoutPausing, STEP_VALUES } from "./select/plan/pacer.ts";
import type { PausableWork } from "./select/plan/pacer.ts";

/** Runs the work, and returns the highest number of calls of `count` between two pauses. */
function longestStep(start: (count: () => void) => PausableWork<unknown>): number {
  let calls = 0;
  let most = 0;
  const work = start(() => (most = Math.max(most, ++calls)));
  while (work.next().done !== true) calls = 0;
  return most;
}

test("unstableSortIndexes() pauses within each pass over its input", () => {
  const length = 200_000;
  const shapes: Readonly<Record<string, (at: number) => number>> = {
    ascending: (at) => at,
    descending: (at) => -at,
    "least at the end": (at) => (at + 1) % length,
    "greatest at the start": (at) => (at === 0 ? length : at),
    "three values": (at) => at % 3,
  };
  for (const [name, valueAt] of Object.entries(shapes)) {
    const comparisons = longestStep((count) =>
      unstableSortIndexes(length, (a, b) => {
        count();
        return valueAt(a) < valueAt(b);
      }),
    );
    assert.ok(comparisons <= 4 * STEP_VALUES, `${name}: ${comparisons} comparisons`);
  }
});

test("the functions of all values pause within each pass over them", () => {
  const numbers = Array.from({ length: 5 * STEP_VALUES }, (_, at) => at >> 1);
  const booleans = numbers.map((value) => value % 2 === 0);
  const mode = (values: readonly FieldValue[]) => mostFrequentValue(values, () => false);
  const percentile = (values: readonly FieldValue[]) => percentileIndex(values, 90);
  const cases = [
    ...[median, mode, percentile, standardDeviation].map((run) => [run, numbers] as const),
    [firstOccurrenceIndexes, numbers],
    [mode, booleans],
  ] as const;
  for (const [run, values] of cases) {
    const reads = longestStep((count) => {
      const get = (target: readonly FieldValue[], name: string): unknown => {
        if (name !== "length") count();
        return Reflect.get(target, name);
      };
      return run(new Proxy<readonly FieldValue[]>(values, { get }));
    });
    assert.ok(reads <= 3 * STEP_VALUES, `${run.name}: ${reads} reads`);
  }
});

test("firstOccurrenceIndexes() finds repeats of every type after many other values", () => {
  const many = Array.from({ length: 20_000 }, (_, at) => at + 0.5);
  const values = [...many, 0, NaN, "a", 2n ** 60n, -0, -NaN, "a", 2n ** 60n, 0.5, 19_999.5];
  const indexes = runWithoutPausing(firstOccurrenceIndexes(values));
  assert.deepEqual(indexes, [...values.keys()].slice(0, many.length + 4));
});

test("executeSelect pauses between windows, and while it sorts and lists results", async () => {
  const points = 4000;
  const data = new MemorySelectData();
  data.addPolicy("db", "autogen");
  const line = (at: number): string => `m v=${(at * 7919) % points} ${at}000000000`;
  data.write("db", "autogen", Array.from({ length: points }, (_, at) => line(at)).join("\n"));
  /** Counts the pauses under a clock that makes the query take every chance to pause. */
  const pausesOf = async (query: string): Promise<number> => {
    let now = 0;
    let pauses = 0;
    const pause = async (): Promise<void> => void pauses++;
    const context = { ...testSelectContext(data), clock: () => (now += 10), pause };
    assert.doesNotMatch((await runQuery(`select ${query}`, context)).join(), /error/);
    return pauses;
  };
  const windows = `from m where time >= 0 and time < ${points}s group by time(100s)`;
  const cases = [
    [`percentile(v, 90) ${windows}`, `count(v) ${windows}`, 40],
    ["v from m order by v", "v from m", 8],
    ["distinct(v) from m", "count(v) from m", 15],
    [`top(v, ${points}) from m`, "top(v, 1) from m", 15],
    [`sample(v, ${points}) from m`, "sample(v, 1) from m", 15],
    ["histogram(v, 1) from m", "count(v) from m", 40],
  ] as const;
  for (const [query, scan, least] of cases) {
    const further = (await pausesOf(query)) - (await pausesOf(scan));
    assert.ok(further >= least, `${query}: ${further} pauses after the scan`);
  }
});
