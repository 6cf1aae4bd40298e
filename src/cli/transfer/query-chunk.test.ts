import assert from "node:assert/strict";
import { test } from "node:test";
import { parseQueryChunk } from "./query-chunk.ts";
import { TransferHttpClient } from "./transfer-http-client.ts";

test("parseQueryChunk() keeps large integers, and throws the error of a statement", () => {
  const link = new TransferHttpClient({ server: "http://localhost" });
  const table = '{"name":"m","columns":["time","i","f"],"values":[["t",9007199254740993,5.0]]}';
  const [found] = parseQueryChunk(`{"results":[{"statement_id":0,"series":[${table}]}]}`, link);
  assert.deepEqual(found?.values, [["t", 9007199254740993n, 5]]);
  const wide = '{"columns":[],"values":[[18446744073709551615,",12345678901234567,"]]}';
  const [unsigned] = parseQueryChunk(`{"results":[{"series":[${wide}]}]}`, link);
  assert.deepEqual(unsigned?.values, [[2n ** 64n - 1n, ",12345678901234567,"]]);
  assert.deepEqual(parseQueryChunk('{"results":[{"statement_id":0}]}', link), []);
  assert.throws(
    () => parseQueryChunk('{"results":[{"error":"timeout"}]}', link),
    /answers timeout/,
  );
  assert.throws(() => parseQueryChunk('{"error":"bad"}', link), /answers bad/);
});
