import assert from "node:assert/strict";
import { test } from "node:test";
import { ScopedMemoryAccount } from "../../../influxql/memory-account.ts";
import { QueryMemoryBudget } from "./query-memory-budget.ts";

const MB = 1024 * 1024;

test("hold() enforces the shared limit, and suggests a remedy", () => {
  const memory = new QueryMemoryBudget(10 * MB);
  const one = new ScopedMemoryAccount(memory);
  const two = new ScopedMemoryAccount(memory);
  one.hold(6 * MB);
  assert.throws(() => two.hold(5 * MB), {
    code: "TOO_LARGE",
    message:
      "query-max-memory limit exceeded by all queries together: (11MB/10MB): " +
      "query less at a time, or raise --query-max-memory",
  });
  one.end();
  two.hold(5 * MB);
  one.hold(9 * MB);
  assert.equal(memory.held, 5 * MB, "who is done holds nothing");
});

test("hold() tries to evict idle queries before it fails", () => {
  const memory = new QueryMemoryBudget(10);
  const idle = new ScopedMemoryAccount(memory);
  idle.hold(8);
  memory.onFull(() => false);
  memory.onFull(() => {
    const hadSome = memory.held > 0;
    idle.end();
    return hadSome;
  });
  memory.hold(9);
  assert.equal(memory.held, 9);
});

test("hold() accepts any amount if there is no limit", () => {
  const memory = new QueryMemoryBudget(0);
  memory.hold(1e15);
  assert.equal(memory.held, 1e15);
});

test("QueryMemoryBudget fails a large query before the system would end the process", () => {
  const pressure = { isHigh: true, isExhausted: false };
  const budget = new QueryMemoryBudget(0, pressure);
  budget.hold(2 ** 28);
  pressure.isExhausted = true;
  assert.throws(() => budget.hold(2 ** 20), /out of memory, and queries hold 257MB/);
  budget.release(2 ** 28);
  budget.hold(2 ** 20);
});
