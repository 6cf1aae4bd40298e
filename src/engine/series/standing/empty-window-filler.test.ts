/** Tests how long groups without points are filled, and that their rows are computed only once. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { SeriesChunk } from "../../../influxql/result.ts";
import type { TimeSpan } from "./continuous-schedule.ts";
import { EmptyWindowFiller } from "./empty-window-filler.ts";

const hour = 3_600_000_000_000n;

function chunkOf(host: string, rows: SeriesChunk["rows"]): SeriesChunk {
  const columns = { columns: ["time", "v"], types: ["time", "float"] as const };
  return { name: "m", tags: [["host", host]], ...columns, rows, isPartial: false };
}

async function* each(...chunks: SeriesChunk[]): AsyncGenerator<SeriesChunk> {
  yield* chunks;
}

test("EmptyWindowFiller fills a group until a day after its last point", async () => {
  const asked: TimeSpan[] = [];
  const filled = new EmptyWindowFiller({
    isLinear: false,
    select: (span) => {
      asked.push(span);
      return each(
        chunkOf("a", [
          [span.from, 1],
          [span.to - hour, null],
        ]),
      );
    },
    count: () => each(chunkOf("a", [[99n * hour, 5]])),
  });
  const rowsOf = async (start: bigint): Promise<string[]> => {
    const rows: string[] = [];
    const window = { from: start * hour, to: (start + 1n) * hour };
    for await (const chunk of filled.rowsOf(window, each())) {
      for (const [time, value] of chunk.rows) rows.push(`${BigInt(String(time)) / hour} ${value}`);
    }
    return rows;
  };
  await filled.begin({ from: 100n * hour, to: 101n * hour });
  assert.deepEqual(await rowsOf(100n), ["100 null"]);
  assert.deepEqual(await rowsOf(101n), ["101 null"]);
  assert.equal(asked.length, 1);
  assert.deepEqual(await rowsOf(123n), ["123 null"]);
  assert.deepEqual(await rowsOf(124n), []);
});
