/** Helpers for SELECT tests, which run a query and format its result as comparable lines. */
import assert from "node:assert/strict";
import { executeSelect } from "../../../src/influxql/execute-select.ts";
import { unlimitedMemoryAccount } from "../../../src/influxql/memory-account.ts";
import { parseQuery } from "../../../src/influxql/parse.ts";
import type { SelectContext, SelectLimits, CellValue } from "../../../src/influxql/result.ts";
import type { SelectDataSource } from "../../../src/influxql/select-data-source.ts";

export const testLimits: SelectLimits = {
  seriesMax: 0,
  pointsMax: 0,
  bucketsMax: 100_000,
  heldMax: 0,
  chunkRows: 1000,
};

/** Returns a context for querying database "db" of `data`, with the time fixed in late 2023. */
export function testSelectContext(data: SelectDataSource): SelectContext {
  return {
    data,
    database: "db",
    policy: "",
    now: 1_700_000_000_000_000_000n,
    limits: testLimits,
    memory: unlimitedMemoryAccount,
    signal: new AbortController().signal,
    pause: () => Promise.resolve(),
    clock: () => 0,
    random: () => 0.5,
    warn: () => undefined,
  };
}

/** Runs a query and returns a header line for each series, followed by a line for each row. */
export async function runQuery(text: string, context: SelectContext): Promise<string[]> {
  const lines: string[] = [];
  for (const statement of parseQuery(text)) {
    assert.ok(statement.kind === "select");
    try {
      for await (const chunk of executeSelect(statement, context)) {
        const tags = chunk.tags.map(([key, value]) => `${key}=${value}`).join(",");
        lines.push(`${chunk.name}${tags && `{${tags}}`}: ${chunk.columns.join(", ")}`);
        for (const [time = null, ...values] of chunk.rows) {
          lines.push([String(Number(time) / 1e9), ...values.map(textOf)].join(" "));
        }
      }
    } catch (error) {
      assert.ok(error instanceof Error);
      lines.push(`error: ${error.message}`);
    }
  }
  return lines;
}

function textOf(value: CellValue): string {
  if (value === null) return "-";
  const isNumber = typeof value === "number" || typeof value === "bigint";
  return isNumber ? String(Number(Number(value).toPrecision(9))) : String(value);
}
