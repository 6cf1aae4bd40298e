import assert from "node:assert/strict";
import { test } from "node:test";
import { benchMemory, formatMemory } from "./memory.ts";
import { greedyClientCases } from "./support/greedy-clients.ts";

test("benchMemory() meets its targets on a small case", async () => {
  const name = "http subscriber asleep";
  const client = greedyClientCases[name];
  assert.ok(client !== undefined);
  const result = await benchMemory(client, 0.02);
  assert.match(formatMemory(name, result), /^ok .* \d+ MB \(before \d+\), others waited \d+ ms$/);
});
