import assert from "node:assert/strict";
import { test } from "node:test";
import { definitionsJson } from "./definitions.ts";
import { operationOfRpc, rpcOperations } from "./rpc-operations.ts";

test("every rpc maps to an operation, or carries other operations", () => {
  const served: string[] = [];
  const ours = JSON.stringify(JSON.parse(definitionsJson).nested.cronos_db);
  JSON.parse(ours, (name, value) => {
    if (name === "methods") served.push(...Object.keys(value));
    return value;
  });
  const named = [...Object.keys(rpcOperations), "Call", "Transact", "Exchange"];
  assert.deepEqual(named.toSorted(), served.toSorted());
});

test("each request of Transact is an operation of its own", () => {
  const names = ["begin", "keys.get", "bucket.find", "keys.set", "events.ack", "commit", "other"];
  const writing = names.filter((operation) => operationOfRpc("Transact", { operation }).writes([]));
  assert.deepEqual(writing, ["keys.set", "events.ack", "commit", "other"]);
});
