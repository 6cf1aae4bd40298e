/** Tests the exact bytes of JSON results. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { QueryResultItem, ResultSeries } from "../../../engine/series/results/query-result.ts";
import {
  encodeCellJson,
  encodeJsonChunks,
  encodeJsonDocument,
  quoteJsonStringLikeGo,
} from "./encode-json.ts";

const series: ResultSeries = {
  name: "m",
  tags: [["h", "a"]],
  columns: ["time", "v"],
  types: ["time", "float"],
  rows: [[1_500_000_000n, 1.5]],
  isPartial: false,
};
const end = { kind: "end", statementId: 0, messages: [], error: undefined } as const;
const head = '{"name":"m","tags":{"h":"a"},"columns":["time","v"],';

async function* events(...all: readonly QueryResultItem[]): AsyncGenerator<QueryResultItem> {
  yield* all;
}

async function textOf(pieces: AsyncIterable<string>): Promise<string> {
  let text = "";
  for await (const piece of pieces) text += piece;
  return text;
}

test("encodeJsonDocument() joins the chunks of a series and separates statements", async () => {
  const text = await textOf(
    encodeJsonDocument(
      events(
        { kind: "series", statementId: 0, series: { ...series, isPartial: true } },
        { kind: "series", statementId: 0, series },
        end,
        { ...end, statementId: 1, error: "a < b" },
      ),
      undefined,
    ),
  );
  const row = '["1970-01-01T00:00:01.5Z",1.5]';
  const first = `{"statement_id":0,"series":[${head}"values":[${row},${row}]}]}`;
  assert.equal(text, `{"results":[${first},{"statement_id":1,"error":"a \\u003c b"}]}\n`);
  assert.equal(await textOf(encodeJsonDocument(events(), 1n)), "{}\n");
});

test("encodeJsonChunks() marks a chunk as partial if more follows", async () => {
  const text = await textOf(
    encodeJsonChunks(
      events(
        { kind: "series", statementId: 0, series: { ...series, isPartial: true } },
        { kind: "series", statementId: 0, series },
        { ...end, messages: [{ level: "info", text: "x" }] },
      ),
      1_000_000_000n,
    ),
  );
  const values = '"values":[[1,1.5]]';
  const last = '"messages":[{"level":"info","text":"x"}]';
  assert.deepEqual(text.trim().split("\n"), [
    `{"results":[{"statement_id":0,"series":[${head}${values},"partial":true}],"partial":true}]}`,
    `{"results":[{"statement_id":0,"series":[${head}${values}}],${last}}]}`,
  ]);
});

test("encodeCellJson() and quoteJsonStringLikeGo() write what Go writes", () => {
  const cells = [1e21, 1e-7, 100000000000000000000, -0, Number.NaN, 2n ** 62n, null, true];
  assert.deepEqual(cells.map(encodeCellJson), [
    "1e+21",
    "1e-7",
    "100000000000000000000",
    "-0",
    "null",
    "4611686018427387904",
    "null",
    "true",
  ]);
  assert.equal(
    quoteJsonStringLikeGo("<a&\b\n\u2028\\b"),
    '"\\u003ca\\u0026\\u0008\\n\\u2028\\\\b"',
  );
});
