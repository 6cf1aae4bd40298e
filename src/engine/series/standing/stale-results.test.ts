import assert from "node:assert/strict";
import { test } from "node:test";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { StaleResultRemover } from "./stale-results.ts";

function chunkOf(host: string, columns: string[], rows: SeriesChunk["rows"]): SeriesChunk {
  const types = columns.map((name) => (name === "time" ? "time" : "float"));
  return { name: "m", tags: [["host", host]], columns, types, rows, isPartial: false };
}

async function* each(...chunks: SeriesChunk[]): AsyncGenerator<SeriesChunk> {
  yield* chunks;
}

test("StaleResultRemover.removeStale() deletes results that were not rewritten, but not other columns", async () => {
  const target = { database: "db", policy: "rp", name: "t", isSameName: false };
  const results = new StaleResultRemover(target, new Set());
  for await (const _ of results.track(
    each(
      chunkOf(
        "a",
        ["time", "x"],
        [
          [0n, 1],
          [10n, null],
        ],
      ),
    ),
  ));
  const done: string[] = [];
  await results.removeStale(
    [{ name: "t", tags: [["host", "a"]] }],
    { from: 0n, to: 100n },
    {
      place: { database: "db", policy: "" },
      isOwnTime: (time) => time % 10n === 0n,
      parts: {
        runner: {
          async *stored(_statement, _place, options) {
            const rows = [
              [0n, 1, 2],
              [10n, 1, 2],
              [15n, 1, 2],
              [20n, 1, null],
            ];
            for (const host of ["a", "b"]) {
              const chunk = { ...chunkOf(host, ["time", "x", "y"], rows), name: "t" };
              if (options?.wants?.(chunk) !== false) yield chunk;
            }
            return undefined;
          },
        },
        write: async ({ lines, replacesPoints }) => {
          assert.equal(replacesPoints, true);
          done.push(Buffer.from(lines).toString());
          return { message: undefined } as never;
        },
        remove: async ({ name, series }) => {
          for (const { tags, times } of series) done.push(`remove ${name} ${tags} ${[...times]}`);
        },
      },
    },
  );
  assert.deepEqual(done, ["remove t host,a 20", "t,host=a y=2 10"]);
});
