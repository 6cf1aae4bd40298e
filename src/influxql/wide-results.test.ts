import assert from "node:assert/strict";
import { test } from "node:test";
import { MemorySelectData } from "../../test/support/influxql/memory-data.ts";
import { testLimits, testSelectContext } from "../../test/support/influxql/select-testing.ts";
import { executeSelect } from "./execute-select.ts";
import { parseQuery } from "./parse.ts";
import { RowBuilder } from "./select/run/row-builder.ts";

const ROWS = 1_200;
const data = new MemorySelectData();
data.addPolicy("db", "autogen");
const text = "x".repeat(10_000);
const lines = Array.from({ length: ROWS }, (_, n) => `m v=${n},s="${text}" ${n}000000000`);
data.write("db", "autogen", lines.join("\n"));

const columns = (column: string) => Array.from({ length: 300 }, () => column).join(", ");
const queries = [
  ["many fields", `SELECT ${columns("v")} FROM m`, 2],
  [
    "many aggregates",
    `SELECT ${columns("max(v)")} FROM m WHERE time >= 0 AND time < ${ROWS}s GROUP BY time(1s)`,
    2,
  ],
  ["long strings", "SELECT v, s FROM m", 8],
] as const;

for (const [name, query, chunkCount] of queries) {
  test(`a result with ${name} comes in small chunks and steps`, async (t) => {
    const [statement] = parseQuery(query);
    assert.ok(statement?.kind === "select");
    const build = t.mock.method(RowBuilder.prototype, "build");
    let [now, built, mostRows] = [0, 0, 0];
    const pause = async (): Promise<void> => {
      mostRows = Math.max(mostRows, build.mock.callCount() - built);
      built = build.mock.callCount();
    };
    const limits = { ...testLimits, chunkRows: 10_000 };
    const context = { ...testSelectContext(data), limits, pause, clock: () => (now += 100) };
    const chunks = [];
    for await (const chunk of executeSelect(statement, context)) chunks.push(chunk);

    assert.deepEqual(
      chunks.map(({ isPartial }) => isPartial),
      Array.from({ length: chunkCount }, (_, at) => at < chunkCount - 1),
    );
    assert.deepEqual(
      chunks.flatMap(({ rows }) => rows.map((row) => row[1])),
      lines.map((_, n) => n),
    );
    const mostCells = mostRows * (chunks[0]?.columns.length ?? 0);
    assert.ok(mostCells > 0 && mostCells < 40_000, `${mostCells} cells without a pause`);
  });
}
