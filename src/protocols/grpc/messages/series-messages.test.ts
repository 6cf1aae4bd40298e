import assert from "node:assert/strict";
import { test } from "node:test";
import type { QueryResultItem } from "../../../engine/series/results/query-result.ts";
import { messageCodecByName } from "./proto-file.ts";
import {
  queryEventToMessage,
  queryEventFromMessage,
  streamItemToMessage,
  streamItemFromMessage,
  queryToMessage,
  queryFromMessage,
} from "./series-messages.ts";
import type {
  QuerySeriesPartMessage,
  QuerySeriesRequest,
  StreamSeriesPartMessage,
} from "./series-types.ts";

/** Returns the message after encoding and decoding it. */
function sent<Message>(name: string, message: object): Message {
  const { serialize, deserialize } = messageCodecByName(name);
  return deserialize(serialize(message)) as Message;
}

const chunk = {
  name: "m",
  tags: [
    ["a", "1"],
    ["b", ""],
  ],
  columns: ["time", "v", "s", "l"],
  types: ["time", "float", "string", "unknown"],
  rows: [
    [-(2n ** 63n), -0, "", ["x", "y"]],
    [2n ** 62n, null, "é", null],
    [0n, Number.NaN, true, []],
  ],
  isPartial: true,
} as const;

test("results of queries are the same on both ends", () => {
  const events: readonly QueryResultItem[] = [
    { kind: "series", statementId: 3, series: chunk },
    { kind: "series", statementId: 0, series: { ...chunk, rows: [], tags: [], isPartial: false } },
    { kind: "end", statementId: 1, messages: [], error: undefined, code: undefined },
    { kind: "end", statementId: 1, messages: [], error: "no", code: "TIMEOUT" },
  ];
  for (const event of events) {
    const message = sent<QuerySeriesPartMessage>("QuerySeriesPart", queryEventToMessage(event));
    assert.deepEqual(queryEventFromMessage(message), event);
  }
  for (const item of [
    { kind: "rows", chunk, token: "7" },
    { kind: "gap", token: "9" },
  ] as const) {
    const message = sent<StreamSeriesPartMessage>("StreamSeriesPart", streamItemToMessage(item));
    assert.deepEqual(streamItemFromMessage(message), item);
  }
});

test("parameters of queries are the same on both ends; others are refused", () => {
  const params = { a: "x", b: 0.5, c: 2n ** 62n, d: true, e: { regex: "^a" }, f: { integer: 1n } };
  const query = { database: "db", policy: "", text: "SELECT $a", params };
  const message = sent<QuerySeriesRequest>("QuerySeriesRequest", queryToMessage(query));
  assert.deepEqual(queryFromMessage(message), query);
  const inner = { fields: { values: { regex: {} } } };
  for (const bad of [{}, { bytes: Buffer.of(1) }, { list: { values: [] } }, inner]) {
    const parameters = { a: bad };
    assert.throws(
      () => queryFromMessage({ ...message, parameters }),
      /Invalid parameter a: expected text/,
    );
  }
});
