/** Tests MessagePack output: column types, joined chunks and errors. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { decode, ExtData } from "@msgpack/msgpack";
import type { QueryResultItem, ResultSeries } from "../../../engine/series/results/query-result.ts";
import { encodeMsgpack } from "./encode-msgpack.ts";

const series: ResultSeries = {
  name: "",
  tags: [],
  columns: ["time", "i", "f"],
  types: ["time", "integer", "float"],
  rows: [[-1n, 2n ** 62n, 1]],
  isPartial: true,
};
const messages = [{ level: "info", text: "x" }] as const;

async function* events(): AsyncGenerator<QueryResultItem> {
  yield { kind: "series", statementId: 0, series };
  yield { kind: "series", statementId: 0, series: { ...series, isPartial: false } };
  yield { kind: "end", statementId: 0, messages, error: undefined };
  yield { kind: "end", statementId: 1, messages: [], error: "bad" };
}

const time = new ExtData(5, new Uint8Array(Buffer.from("ffffffffffffffff3b9ac9ff", "hex")));
const row = [time, 2n ** 62n, 1];

test("encodeMsgpack() joins the pieces of a series", async () => {
  const { columns } = series;
  const results = [
    { statement_id: 0, series: [{ columns, values: [row, row] }], messages: [...messages] },
    { error: "bad" },
  ];
  const bytes = await encodeMsgpack(events(), undefined);
  assert.deepEqual(decode(new Uint8Array(bytes), { useBigInt64: true }), { results });
  // The last value of the row is encoded as a float although it is a whole number.
  assert.equal(bytes.indexOf("cb3ff0000000000000", "hex") > 0, true);
});
