import assert from "node:assert/strict";
import { test } from "node:test";
import { takes } from "./check-calls.ts";
import { derive, flatten, invoke, requestIn, ruleOf } from "./operation.ts";

const row = (text: string) => {
  return { ...takes(), rule: ruleOf(text), writes: () => false, needs: () => [] };
};
const table = { get: row("get read"), hash: { set: row("hset write hash") } };

test("flatten(), derive() and invoke() agree on the dotted names of nested rows", () => {
  const api = derive<object>(table, ({ rule }, name) => (key: string) => [name, rule.command, key]);
  const results = flatten(table).map(([name]) => invoke(api, name, ["k"]));
  assert.deepEqual(results, [["get", "get", "k"], ["hash.set", "hset", "k"]]);
});

test("requestIn() takes reading and writing from the categories, and names are binary", () => {
  const { reads, writes, namespaces } = requestIn("é", table.hash.set.rule);
  assert.deepEqual([reads, writes, namespaces], [false, true, ["\xc3\xa9"]]);
});
