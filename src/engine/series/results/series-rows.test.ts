import assert from "node:assert/strict";
import { test } from "node:test";
import type { QueryResultItem, ResultSeries } from "./query-result.ts";
import {
  COLLECTED_ROWS_MAX,
  RowObjectConverter,
  collectResultSeries,
  streamResultRows,
} from "./series-rows.ts";

const piece: ResultSeries = {
  name: "m",
  tags: [["host", "a"]],
  columns: ["time", "v"],
  types: ["time", "float"],
  rows: [[1_000_000n, 1]],
  isPartial: false,
};
const end: QueryResultItem = { kind: "end", statementId: 0, messages: [], error: undefined };

async function* events(...all: readonly QueryResultItem[]): AsyncGenerator<QueryResultItem> {
  yield* all;
}

function rows(series: ResultSeries): QueryResultItem {
  return { kind: "series", statementId: 0, series };
}

test("RowObjectConverter returns times in ms or in exact ns", () => {
  const times = [1_700_000_000_123_000_000n, -1_500_000n, 1n];
  const series = { ...piece, columns: ["time"], rows: times.map((time) => [time]) };
  assert.deepEqual(new RowObjectConverter().read(series), [
    { time: 1_700_000_000_123 },
    { time: -1.5 },
    { time: 1e-6 },
  ]);
  assert.deepEqual(
    new RowObjectConverter("ns").read(series),
    times.map((time) => ({ time })),
  );
  assert.throws(
    () => new RowObjectConverter(JSON.parse('"s"')),
    /Invalid times "s": expected "ms" or "ns"/,
  );
});

test("RowObjectConverter accepts any column name, and converts only bigints that are times", () => {
  const series = { ...piece, columns: ["__proto__", "n"], types: ["float", "integer"] as const };
  const [row] = new RowObjectConverter<object>().read({ ...series, rows: [[1, 2n ** 60n]] });
  assert.deepEqual(Object.entries(row ?? {}), [
    ["__proto__", 1],
    ["n", 2n ** 60n],
  ]);
});

test("collectResultSeries joins the chunks of a series", async () => {
  const other = { ...piece, tags: [["host", "b"]] as const };
  const pieces = [rows({ ...piece, isPartial: true }), rows(piece), rows(other), end];
  const found = await collectResultSeries(events(...pieces));
  assert.deepEqual(
    found.map(({ tags, rows: all }) => [tags["host"], all.length]),
    [
      ["a", 2],
      ["b", 1],
    ],
  );
});

test("collectResultSeries rejects a result with too many rows", async () => {
  const half = { ...piece, rows: Array.from({ length: COLLECTED_ROWS_MAX / 2 }, () => [0n, 1]) };
  const wide = rows({ ...half, columns: [], types: [], isPartial: true });
  await assert.rejects(collectResultSeries(events(wide, wide, rows(piece), end)), {
    code: "TOO_LARGE",
    message: /more than 1000000 rows: iterate over them with rows\(\)/,
  });
});

test("streamResultRows throws the error of a statement after its rows", async () => {
  const failed: QueryResultItem = { ...end, statementId: 1, error: "no", code: "TIMEOUT" };
  const found = streamResultRows(events(rows(piece), end, failed));
  assert.deepEqual((await found.next()).value, { time: 1, v: 1 });
  await assert.rejects(found.next(), {
    code: "TIMEOUT",
    message: "no",
    details: { statement: 1 },
  });
});
