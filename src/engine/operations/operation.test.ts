import assert from "node:assert/strict";
import { test } from "node:test";
import { defineCallSignature } from "./check-calls.ts";
import {
  flattenOperations,
  createApiFromOperations,
  createMethodInvoker,
  namespaceAccessRequest,
  parseCommandRule,
} from "./operation.ts";

const row = (text: string) => {
  return {
    ...defineCallSignature(),
    rule: parseCommandRule(text),
    writes: () => false,
    needs: () => [],
  };
};
const table = { get: row("get read"), hash: { set: row("hset write hash") } };

test("flattenOperations(), createApiFromOperations() and createMethodInvoker() agree on the dotted names of nested rows", () => {
  const apiOf = createApiFromOperations<object, string>(table, (name, { rule }) => {
    return (target, [key]) => `${name} ${rule.command} ${target} ${String(key)}`;
  });
  const results = flattenOperations(table).map(([name]) =>
    createMethodInvoker(name)(apiOf("here"), ["k"]),
  );
  assert.deepEqual(results, ["get get here k", "hash.set hset here k"]);
});

test("namespaceAccessRequest() takes reading and writing from the categories, and names are binary", () => {
  const { reads, writes, namespaces } = namespaceAccessRequest("é", table.hash.set.rule);
  assert.deepEqual([reads, writes, namespaces], [false, true, ["\xc3\xa9"]]);
});
