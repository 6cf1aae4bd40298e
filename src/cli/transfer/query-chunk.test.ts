import assert from "node:assert/strict";
import { test } from "node:test";
import { tablesIn } from "./query-chunk.ts";
import { ServerLink } from "./server-link.ts";

test("tablesIn() keeps large integers, and throws the error of a statement", () => {
  const link = new ServerLink({ server: "http://localhost" });
  const table = '{"name":"m","columns":["time","i","f"],"values":[["t",9007199254740993,5.0]]}';
  const [found] = tablesIn(`{"results":[{"statement_id":0,"series":[${table}]}]}`, link);
  assert.deepEqual(found?.values, [["t", 9007199254740993n, 5]]);
  const wide = '{"columns":[],"values":[[18446744073709551615,",12345678901234567,"]]}';
  const [unsigned] = tablesIn(`{"results":[{"series":[${wide}]}]}`, link);
  assert.deepEqual(unsigned?.values, [[2n ** 64n - 1n, ",12345678901234567,"]]);
  assert.deepEqual(tablesIn('{"results":[{"statement_id":0}]}', link), []);
  assert.throws(() => tablesIn('{"results":[{"error":"timeout"}]}', link), /answers timeout/);
  assert.throws(() => tablesIn('{"error":"bad"}', link), /answers bad/);
});
