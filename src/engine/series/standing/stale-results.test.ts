/** What is removed from a target, and what stays there. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQuery } from "../../../influxql/parse.ts";
import type { SeriesChunk } from "../../../influxql/result.ts";
import { Results } from "./stale-results.ts";

function chunkOf(host: string, columns: string[], rows: SeriesChunk["rows"]): SeriesChunk {
  const types = columns.map((name) => (name === "time" ? "time" : "float"));
  return { name: "m", tags: [["host", host]], columns, types, rows, isPartial: false };
}

async function* each(...chunks: SeriesChunk[]): AsyncGenerator<SeriesChunk> {
  yield* chunks;
}

test("Results.removeOthers() removes what was not written again, not other columns", async () => {
  const target = { database: "db", policy: "rp", name: "t", isSameName: false };
  const results = new Results(target, new Set());
  for await (const _ of results.noted(each(chunkOf("a", ["time", "x"], [[0n, 1], [10n, null]]))));
  const [all] = parseQuery("SELECT count(*) FROM cpu GROUP BY host");
  assert.ok(all?.kind === "select");
  const done: string[] = [];
  await results.removeOthers(all, { from: 0n, to: 100n }, {
    place: { database: "db", policy: "" },
    isOwnTime: (time) => time % 10n === 0n,
    parts: {
      select: ({ sources }) => {
        const [source] = sources;
        if (source?.kind === "measurement" && source.name === "cpu") {
          return each(chunkOf("a", ["time", "count"], [[0n, 9]]));
        }
        const rows = [[0n, 1, 2], [10n, 1, 2], [15n, 1, 2], [20n, 1, null]];
        return each(chunkOf("a", ["time", "x", "y"], rows), chunkOf("b", ["time", "x"], rows));
      },
      write: async ({ lines }) => {
        done.push(Buffer.from(lines).toString());
        return { message: undefined } as never;
      },
      remove: async ({ name, time, series }) => {
        done.push(`remove ${name} ${time} ${JSON.stringify(series)}`);
      },
    },
  });
  const series = '[[["host","a"]]]';
  const removed = [`remove t 10 ${series}`, `remove t 20 ${series}`];
  assert.deepEqual(done, [...removed, "t,host=a y=2 10"]);
});
