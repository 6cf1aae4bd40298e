import assert from "node:assert/strict";
import { test } from "node:test";
import { InputMemoryBudget, INPUT_MEMORY_BUDGET_BYTES } from "./input-budget.ts";

test("InputMemoryBudget queues messages in order until memory is available", () => {
  const room = new InputMemoryBudget();
  const begun: string[] = [];
  const take = (name: string, bytes: number) => room.reserve(bytes, () => begun.push(name));
  const first = take("first", 2 * INPUT_MEMORY_BUDGET_BYTES);
  const second = take("second", INPUT_MEMORY_BUDGET_BYTES / 2);
  const third = take("third", INPUT_MEMORY_BUDGET_BYTES);
  take("fourth", 1);
  assert.deepEqual(begun, ["first"]);
  first();
  first();
  assert.deepEqual(begun, ["first", "second"]);
  third();
  assert.deepEqual(begun, ["first", "second", "fourth"]);
  second();
});
