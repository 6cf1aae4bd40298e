import assert from "node:assert/strict";
import { test } from "node:test";
import { takes } from "./check-calls.ts";
import { flatten, implement, invoker, requestIn, ruleOf } from "./operation.ts";

const row = (text: string) => {
  return { ...takes(), rule: ruleOf(text), writes: () => false, needs: () => [] };
};
const table = { get: row("get read"), hash: { set: row("hset write hash") } };

test("flatten(), implement() and invoker() agree on the dotted names of nested rows", () => {
  const apiOf = implement<object, string>(table, (name, { rule }) => {
    return (target, [key]) => `${name} ${rule.command} ${target} ${String(key)}`;
  });
  const results = flatten(table).map(([name]) => invoker(name)(apiOf("here"), ["k"]));
  assert.deepEqual(results, ["get get here k", "hash.set hset here k"]);
});

test("requestIn() takes reading and writing from the categories, and names are binary", () => {
  const { reads, writes, namespaces } = requestIn("é", table.hash.set.rule);
  assert.deepEqual([reads, writes, namespaces], [false, true, ["\xc3\xa9"]]);
});
